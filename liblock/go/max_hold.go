package ringlock

import (
	"errors"
	"time"
)

var errMaxHold = errors.New("the maximum hold is over")

// MaxHold limits how long the program may hold the lock, counted from the return of the call. The
// lock's deadline never lies beyond that time. The client then signals the loss, and releases the
// lock as lost after the cluster's safety margin. Its other locks are not affected.
func MaxHold(limit time.Duration) Option {
	return func(r *request) { r.maxHold = &limit }
}

// A holdLimit is the maximum hold of one lock.
type holdLimit struct {
	deadline instant
	lease    *lease      // It is never extended, and also ends with the lease of the session.
	release  *time.Timer // It fires when the margin has passed too.
}

// limitHold applies the maximum hold, if there is one, before the program gets the lock.
func (l *Lock) limitHold(start instant, r *request) {
	if r.maxHold == nil {
		return
	}
	limit := &holdLimit{deadline: start.add(*r.maxHold), lease: newLeaseWithin(l.ctx)}
	limit.lease.failure = errMaxHold
	limit.lease.start(start, *r.maxHold)
	l.limit, l.ctx = limit, limit.lease.ctx

	// A time daemon may speed up the timer by a tenth. The sum overflows for the longest durations.
	wait := max(*r.maxHold, *r.maxHold+l.lease.margin*10/9)
	ready := make(chan struct{})
	defer close(ready)
	limit.release = time.AfterFunc(wait, func() {
		<-ready
		_ = l.Unlock()
	})
}

// stop reports whether the maximum hold was over.
func (h *holdLimit) stop() bool {
	h.release.Stop()
	h.lease.end()
	return h.deadline.left() <= 0
}

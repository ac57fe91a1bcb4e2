package ringlock

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A Lock is a granted lock, semaphore slot or leadership. It is safe for concurrent use.
type Lock struct {
	grant  grant
	lease  *lease
	limit  *holdLimit // This is nil without a maximum hold.
	token  uint64
	wanted <-chan struct{}

	ctx    context.Context
	cancel context.CancelFunc

	work           *workload
	unlock         sync.Once
	unlockedInTime atomic.Bool
	result         error
}

// A grant is a ticket of a session, or an entry of a stand-in.
type grant interface {
	// unlock reports whether the server confirms that the lock was held until now.
	unlock(lost bool) bool
}

func newLock(work *workload, grant grant, lease *lease, token uint64, wanted <-chan struct{}) *Lock {
	work.add()
	l := &Lock{work: work, grant: grant, lease: lease, token: token, wanted: wanted}
	l.ctx, l.cancel = context.WithCancel(lease.ctx)
	return l
}

// Token returns the fencing token. A later conflicting holder has a higher one.
func (l *Lock) Token() uint64 {
	return l.token
}

// Context returns a context that is cancelled when the lock may be lost, or is unlocked. After a
// loss, context.Cause returns the Loss.
func (l *Lock) Context() context.Context {
	l.ValidFor()
	return l.ctx
}

// ValidFor returns how long the lock is certainly still held. Once it is zero, it stays zero.
func (l *Lock) ValidFor() time.Duration {
	if l.ctx.Err() != nil {
		return 0
	}
	left := l.lease.left()
	if l.limit != nil {
		return min(left, l.limit.lease.left())
	}
	return left
}

// Loss returns why the lock was lost. It is nil while the lock is held, and after a timely Unlock.
func (l *Lock) Loss() *Loss {
	loss := l.lease.lost()
	if l.limit != nil && l.limit.lease.lost() != nil {
		loss = l.limit.lease.lost() // It has no loss of its own unless it ended before the session.
	}
	if l.unlockedInTime.Load() {
		return nil
	}
	return loss
}

// Wanted returns a channel that is closed once another request has had to wait for the lock. It is
// nil without the option Notify. Neither Unlock nor a loss closes it, so select on Context too.
func (l *Lock) Wanted() <-chan struct{} {
	return l.wanted
}

// Unlock releases the lock, and must also be called after a loss. It returns ErrLost unless the
// lock is known to have been held until now, and always after the end of a maximum hold. Further
// calls return the same result.
//
// It waits for at most three seconds. If no server answers, the client repeats the release in the
// background.
func (l *Lock) Unlock() error {
	l.unlock.Do(func() {
		defer l.work.done()
		valid := l.ValidFor() > 0
		l.unlockedInTime.Store(valid)
		l.cancel()
		overdue := l.limit != nil && l.limit.stop()
		if confirmed := l.grant.unlock(!valid); !valid && (overdue || !confirmed) {
			l.result = ErrLost
		}
	})
	return l.result
}

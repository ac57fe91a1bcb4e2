package ringlock

import (
	"context"
	"sync"
	"time"
)

// A lease is the deadline of a session or a maximum hold. Once it has ended, nothing extends it.
type lease struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	margin time.Duration // A session's locks block others for this long after the deadline.

	mu       sync.Mutex
	deadline instant
	timer    *time.Timer
	failure  error // This is nil unless a renewal has failed since the last success.
	loss     *Loss
}

// newLease returns a lease that has no deadline until the first call of extend.
func newLease() *lease {
	return newLeaseWithin(context.Background())
}

// newLeaseWithin returns a lease that also ends with the context.
func newLeaseWithin(parent context.Context) *lease {
	ctx, cancel := context.WithCancelCause(parent)
	return &lease{ctx: ctx, cancel: cancel}
}

// end ends a lease that no lock relies on.
func (l *lease) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked(context.Canceled)
}

// lose ends the lease early. If the deadline has passed already, that remains the reason.
func (l *lease) lose(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leftLocked() > 0 {
		l.loseLocked(cause)
	}
}

func (l *lease) loseLocked(cause error) {
	l.loss = lossAfter(cause)
	l.endLocked(l.loss)
}

// lost returns nil unless the lease has ended with a loss.
func (l *lease) lost() *Loss {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leftLocked()
	return l.loss
}

// fail records a failed renewal, unless the lease has ended. A refusal says more than other errors.
func (l *lease) fail(err error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	running := l.leftLocked() > 0
	if running && (refusesCaller(err) || !refusesCaller(l.failure)) {
		l.failure = err
	}
	return running
}

func (l *lease) endLocked(cause error) {
	l.cancel(cause)
	suspends.forget(l)
	if l.timer != nil {
		l.timer.Stop()
	}
}

func (l *lease) hasEnded() bool {
	return l.ctx.Err() != nil
}

// left returns the time until the deadline, and ends the lease if there is none.
func (l *lease) left() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leftLocked()
}

func (l *lease) leftLocked() time.Duration {
	if l.hasEnded() {
		return 0
	}
	left := l.deadline.left()
	if left <= 0 {
		l.loseLocked(l.failure)
	}
	return max(left, 0)
}

// extend applies the time that a response promises, counted from before its request.
func (l *lease) extend(sent instant, valid time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	deadline := sent.add(valid)
	if l.timer == nil {
		l.startLocked(sent, valid)
	} else if left := l.leftLocked(); left > 0 && deadline.left() > left {
		l.deadline = deadline
	}
	l.failure = nil
}

// start sets the first deadline. Unlike extend, it keeps the recorded failure.
func (l *lease) start(sent instant, valid time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.startLocked(sent, valid)
}

func (l *lease) startLocked(sent instant, valid time.Duration) {
	l.deadline = sent.add(valid)
	suspends.watch(l)
	l.timer = time.AfterFunc(l.leftLocked(), l.check)
}

func (l *lease) check() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if left := l.leftLocked(); left > 0 {
		l.timer.Reset(left)
	} else {
		suspends.forget(l)
	}
}

package ringlock

import (
	"context"
	"sync"
	"time"
)

// A lease is the deadline of a session or a stream. Once it has ended, nothing extends it.
type lease struct {
	ctx    context.Context
	cancel context.CancelFunc

	mu       sync.Mutex
	deadline instant
	timer    *time.Timer
}

// newLease returns a lease that has no deadline until the first call of extend.
func newLease() *lease {
	ctx, cancel := context.WithCancel(context.Background())
	return &lease{ctx: ctx, cancel: cancel}
}

func (l *lease) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked()
}

func (l *lease) endLocked() {
	l.cancel()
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
	if left := l.deadline.left(); left > 0 && !l.hasEnded() {
		return left
	}
	l.endLocked()
	return 0
}

func (l *lease) extend(deadline instant) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer == nil {
		l.deadline = deadline
		suspends.watch(l)
		l.timer = time.AfterFunc(l.leftLocked(), l.check)
	} else if left := l.leftLocked(); left > 0 && deadline.left() > left {
		l.deadline = deadline
	}
}

func (l *lease) check() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if left := l.leftLocked(); left > 0 {
		l.timer.Reset(left)
	}
}

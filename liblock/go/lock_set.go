package ringlock

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	maxNames = 64

	// While LockAll has some of its locks, it waits only this long for another, because that lock's
	// holder may be waiting for them. The time doubles with each attempt.
	minPartialWait = time.Second
	maxPartialWait = 32 * time.Second
)

var errStartAgain = errors.New("the locks have to be released and requested again")

// A LockSet holds several locks together. It is safe for concurrent use.
type LockSet struct {
	names []string // These are sorted.
	locks []*Lock  // These have the same order.

	ctx    context.Context
	cancel context.CancelCauseFunc
}

// LockAll waits for the locks of 1 to 64 names, and returns all of them or none. It cannot cause a
// deadlock, in whichever order other programs take these names. It accepts the options Shared,
// MaxHold and Wait, which limits the whole call.
func (c *Client) LockAll(ctx context.Context, names []string, options ...Option) (*LockSet, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) == 0 || len(names) > maxNames {
		return nil, invalid("LockAll takes 1 to %d names, not %d", maxNames, len(names))
	}
	whole := &request{kind: kindLock, name: names[0]}
	if err := whole.complete(c.config.Lockspace, options); err != nil {
		return nil, err
	}
	if whole.notify {
		return nil, invalid("LockAll does not accept the option Notify")
	}
	for _, name := range names {
		if err := checkText("name", name, maxNameBytes); err != nil {
			return nil, err
		}
	}
	for partialWait := minPartialWait; ; partialWait = min(2*partialWait, maxPartialWait) {
		s := &LockSet{names: names}
		s.ctx, s.cancel = context.WithCancelCause(context.Background())
		err := s.take(ctx, c, whole, partialWait)
		if err == nil {
			s.watch(whole)
			return s, nil
		}
		_ = s.Unlock()
		if err != errStartAgain {
			return nil, err
		}
	}
}

// take makes one attempt. All clients use the same order, so their calls never block each other in
// a cycle.
func (s *LockSet) take(ctx context.Context, c *Client, whole *request, partialWait time.Duration) error {
	for i, name := range s.names {
		part := *whole
		part.name, part.started = name, time.Now()
		if whole.isLimited() {
			Wait(time.Until(whole.until()))(&part)
		}
		shortened := i > 0 && (part.wait == nil || *part.wait > partialWait)
		if shortened {
			part.wait = &partialWait
		}
		lock, err := c.take(ctx, &part)
		switch {
		case err == nil:
			s.locks = append(s.locks, lock)
		case shortened && errors.Is(err, ErrTimeout):
			return errStartAgain
		case shortened && errors.Is(err, ErrUnavailable):
			return errStartAgain // The first name then waits out the outage, as a single lock would.
		case whole.isLimited() && errors.Is(err, ErrBusy):
			return ErrTimeout
		default:
			return err
		}
	}
	if s.ValidFor() == 0 {
		return errStartAgain
	}
	return nil
}

// watch starts the maximum hold, and passes on the loss of any lock.
func (s *LockSet) watch(whole *request) {
	start := now()
	for _, lock := range s.locks {
		lock.limitHold(start, whole)
	}
	for _, lock := range s.locks {
		context.AfterFunc(lock.ctx, s.end)
	}
}

func (s *LockSet) end() {
	if loss := s.Loss(); loss != nil {
		s.cancel(loss)
	} else {
		s.cancel(context.Canceled)
	}
}

// Token returns the fencing token of one name, or zero if the set does not have that name.
func (s *LockSet) Token(name string) uint64 {
	if i, found := slices.BinarySearch(s.names, name); found {
		return s.locks[i].Token()
	}
	return 0
}

// Context returns a context that is cancelled when any lock may be lost, or the set is unlocked.
func (s *LockSet) Context() context.Context {
	s.ValidFor()
	return s.ctx
}

// ValidFor returns how long all locks are certainly still held. Once it is zero, it stays zero.
func (s *LockSet) ValidFor() time.Duration {
	left := s.locks[0].ValidFor()
	for _, lock := range s.locks[1:] {
		left = min(left, lock.ValidFor())
	}
	if left == 0 {
		s.end()
	}
	return left
}

// Loss returns why a lock was lost. It is nil while all are held, and after a timely Unlock.
func (s *LockSet) Loss() *Loss {
	for _, lock := range s.locks {
		if loss := lock.Loss(); loss != nil {
			return loss
		}
	}
	return nil
}

// Unlock releases all locks, as Lock.Unlock does. It returns ErrLost if any of them does.
func (s *LockSet) Unlock() (err error) {
	s.end()
	var group sync.WaitGroup
	for _, lock := range s.locks {
		group.Go(func() { _ = lock.Unlock() })
	}
	group.Wait()
	for _, lock := range s.locks {
		if lock.result != nil {
			err = lock.result
		}
	}
	return err
}

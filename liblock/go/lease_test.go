package ringlock

import (
	"testing"
	"time"
)

// suspendedLease returns a lease whose deadline has passed without its timer noticing.
func suspendedLease() *lease {
	l := newLease()
	l.extend(now(), time.Hour)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deadline.withSuspend -= 2 * time.Hour
	return l
}

func TestALateRenewalDoesNotReviveALease(t *testing.T) {
	l := suspendedLease()
	l.extend(now(), time.Hour)
	check(t, l.left() == 0, "the lease has ended")
}

func TestALossInSuspendIsSignalled(t *testing.T) {
	l := suspendedLease()
	suspends.mu.Lock()
	suspends.reference.withSuspend -= 2 * time.Hour
	suspends.mu.Unlock()
	check(t, await(l.ctx.Done(), testTimeout), "the lease ends")
}

package ringlock

import (
	"context"
	"errors"
	"math"
	"math/rand"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func withShortLease(t *testing.T) (*proxy, *Client) {
	p := startProxy(t)
	return p, p.client(Config{Lease: shortLease})
}

func outliveDeadline(t *testing.T, lock *Lock) {
	t.Helper()
	check(t, !await(lock.Context().Done(), lock.ValidFor()) && lock.ValidFor() > 0, "the lock outlives its first deadline")
}

func TestCloseKeepsHeldLocks(t *testing.T) {
	p, c := withShortLease(t)
	ctx, cancel := context.WithCancel(background)
	lock := must(c.Lock(ctx, "a"))
	cancel()
	c.Close()
	outliveDeadline(t, lock)
	expect(t, errorOf(p.rival().TryLock(background, "a")), ErrBusy)
	expect(t, lock.Unlock(), nil)
	c.Close()
	check(t, c.session.lease.hasEnded(), "Close ends an unused session")
	expect(t, must(c.TryLock(background, "a")).Unlock(), nil)
}

func TestASilentRenewalIsRepeated(t *testing.T) {
	p, c := withShortLease(t)
	lock := must(c.Lock(background, "a"))
	p.next("PUT", staySilent)
	outliveDeadline(t, lock)
}

func TestCancelledCallsLeaveNoLock(t *testing.T) {
	_, c := withShortLease(t)
	var holders atomic.Int32
	var lastToken atomic.Uint64
	concurrently(8, func(seed int) {
		random := rand.New(rand.NewSource(int64(seed)))
		for i := range 20 {
			limit := time.Duration(random.Intn(20000)) * time.Microsecond
			if i%4 == 0 {
				limit = testTimeout
			}
			ctx, cancel := context.WithTimeout(background, limit)
			lock, err := c.Lock(ctx, "a", Notify())
			if cancel(); err != nil {
				check(t, limit != testTimeout && errors.Is(err, context.DeadlineExceeded), "no call fails with "+err.Error())
				continue
			}
			check(t, holders.Add(1) == 1 && lastToken.Swap(lock.Token()) < lock.Token(), "holders take turns")
			await(lock.Wanted(), time.Millisecond)
			holders.Add(-1)
			expect(t, lock.Unlock(), nil)
		}
	})
	must(c.Lock(background, "a", Wait(testTimeout)))
}

func TestTheLongestWaitIsAccepted(t *testing.T) {
	_, c := withShortLease(t)
	held := must(c.Lock(background, "a", Notify()))
	go func() {
		<-held.Wanted()
		held.Unlock()
	}()
	check(t, must(c.Lock(background, "a", Wait(math.MaxInt64))).Token() > held.Token(), "the waiter follows the holder")
	check(t, must(c.Barrier(background, "b", 1, "v", Wait(math.MaxInt64))).Values[0] == "v", "the barrier opens")
}

func TestShortContextsLeaveASilentServer(t *testing.T) {
	p := startProxy(t)
	p.always("/silent/", staySilent)
	c := p.client(Config{Servers: []string{p.URL + "/silent", p.URL}})
	eventually(t, "a call succeeds", func() bool {
		ctx, cancel := context.WithTimeout(background, 300*time.Millisecond)
		defer cancel()
		return errorOf(c.Lock(ctx, "a", Shared())) == nil
	})
}

func TestAJobRunsAfterASlowMinimumHold(t *testing.T) {
	p := startProxy(t)
	p.next(`"keep"`, executeAnd(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		p.next(`"keep"`, staySilent)
		staySilent(w, r, server)
	}))
	lock := must(p.client(Config{Lease: shortLease}).LockOnce(background, "job", time.Minute))
	check(t, lock.ValidFor() > 0, "the job has a valid lock")
}

func TestBadArgumentsAreNotSent(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{})
	for _, err := range []error{
		errorOf(c.Lock(background, "")),
		errorOf(c.Lock(background, "a\xff")),
		errorOf(c.Lock(background, "a\n")),
		errorOf(c.Lock(background, strings.Repeat("a", 256))),
		errorOf(c.Semaphore(background, "a", 0)),
		errorOf(c.Semaphore(background, "a", 2, Shared())),
		errorOf(c.Campaign(background, "a", "")),
		errorOf(c.LockOnce(background, "a", -time.Second)),
		errorOf(c.LockOnce(background, "a", 25*time.Hour)),
		errorOf(c.Barrier(background, "a", 1, "\xff")),
		errorOf(c.Barrier(background, "a", -1, "")),
		errorOf(c.Barrier(background, "a", 1, strings.Repeat("a", 257))),
		errorOf(c.Barrier(background, "a", 1, "", Wait(0))),
		errorOf(New(Config{Servers: []string{p.URL}, Lease: 15})),
		errorOf(New(Config{Servers: []string{p.URL}, Label: strings.Repeat("a", 65)})),
		errorOf(New(Config{Servers: []string{p.URL}, Token: "a\r\nOrigin: b"})),
	} {
		expect(t, err, &Error{Code: "invalid"})
	}
	check(t, p.count("/v1/") == 0, "nothing was sent")
}

func TestTheDefaultLabelIsAlwaysValid(t *testing.T) {
	label := defaultLabel("h\n\xff", strings.Repeat("東", 40), 123)
	expect(t, checkText("label", label, maxLabelBytes), nil)
	check(t, strings.HasSuffix(label, "東 123"), "the label ends with the process id")
}

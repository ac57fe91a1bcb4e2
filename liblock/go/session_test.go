package ringlock

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

const (
	opening = "POST /v1/sessions "
	closing = "DELETE /v1/sessions/"
)

func TestABurstRespectsTheLimitsOfBatches(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{})
	locks := make([]*Lock, 1100)
	concurrently(len(locks), func(i int) {
		locks[i] = must(c.Lock(background, fmt.Sprint(i, strings.Repeat(`"\`, 125))))
	})
	concurrently(len(locks), func(i int) { check(t, locks[i].grant.unlock(false), "the release is confirmed") })
	check(t, p.count("/operations") < len(locks), "calls share batches")
	eventually(t, "at most four connections are open", func() bool { return p.connections.Load() <= 4 })
}

func TestLargeArrivalsRespectTheLimitsOfBatches(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{})
	const parties = 180 // The outcome then exceeds maxReplyBytes.
	value := strings.Repeat("\x01", maxValueBytes)
	concurrently(parties, func(int) {
		result := must(c.Barrier(background, strings.Repeat(`"`, maxNameBytes), parties, value))
		check(t, len(result.Values) == parties && result.Values[result.Index] == value, "all values arrive")
	})
}

func TestUnusedSessionsAreClosed(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{Lease: shortLease})
	expect(t, must(c.Campaign(background, "e", "me")).Unlock(), nil)
	expect(t, must(c.Lock(background, "a")).Unlock(), nil)
	eventually(t, "the session is closed", func() bool { return p.count(closing) == 1 && p.connections.Load() == 0 })
	must(c.TryLock(background, "a"))
}

func TestRefusedRequestsAreStillReleased(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{})
	must(c.Lock(background, "other"))
	for _, refusal := range []fault{
		answer(http.StatusOK, `{"results":[{"lock":2,"error":"denied","message":"m"}]}`),
		answer(http.StatusForbidden, `{"error":"denied","message":"m"}`),
	} {
		p.next(`"op":"lock"`, executeAnd(refusal))
		expect(t, errorOf(c.Lock(background, "a")), &Error{Code: "denied"})
		expect(t, must(p.rival().Lock(background, "a", Wait(testTimeout))).Unlock(), nil)
	}
}

func TestAReleaseIsRepeatedAfterUnlockReturns(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{})
	other, lock := must(c.Lock(background, "other")), must(c.Lock(background, "a"))
	p.always(`"release"`, answer(http.StatusBadGateway, ""))
	expect(t, lock.Unlock(), nil)
	p.always(`"release"`, forward)
	must(p.rival().Lock(background, "a", Wait(testTimeout)))
	check(t, other.ValidFor() > 0, "the session continues")
}

func TestARefusedReleaseIsRepeated(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{})
	lock := must(c.Lock(background, "a"))
	p.next(`"release"`, answer(http.StatusOK, `{"results":[{"lock":1,"error":"limit","message":"m"}]}`))
	check(t, lock.grant.unlock(false), "the second release is confirmed")
}

func TestForeignResponsesAreNotFinal(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{})
	other := must(c.Lock(background, "other"))
	for _, foreign := range []fault{
		answer(http.StatusOK, "<html>"),
		answer(http.StatusOK, "{}"),
		answer(http.StatusOK, `{"results":[{"lock":1,"state":"busy"}]}`),
		answer(http.StatusGone, `{"error":"Gone","message":"m"}`),
		answer(http.StatusBadGateway, `{"error":"busy","message":"m"}`),
		answer(http.StatusNotFound, `{"error":"not_found","message":"m"}`),
	} {
		p.next("/operations", foreign)
		expect(t, must(c.Lock(background, "a")).Unlock(), nil)
	}
	check(t, other.ValidFor() > 0, "the session continues")
}

func TestALostSessionStaysOpenUntilUnlock(t *testing.T) {
	p := startProxy(t)
	c := p.client(Config{})
	lock := must(c.Lock(background, "a"))
	p.next(`"once"`, executeAnd(answer(http.StatusGone, `{"error":"gone","message":"m"}`)))
	expect(t, errorOf(c.LockOnce(background, "job", time.Minute)), ErrUnavailable)
	check(t, lock.Context().Err() != nil, "the holder is signalled")
	c.Close()
	expect(t, errorOf(c.TryLock(background, "a")), ErrBusy)
	expect(t, lock.Unlock(), nil)
	eventually(t, "the session is closed", func() bool { return p.count(closing) > 0 })
}

func TestARefusalDoesNotUndoAGrantByEvent(t *testing.T) {
	p := startProxy(t)
	c, rival := p.client(Config{}), p.rival()
	must(c.Lock(background, "polled", Notify()))
	held, granted := must(rival.Lock(background, "a")), make(chan struct{})
	p.next(`"name":"a"`, executeAnd(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		held.Unlock()
		<-granted
		http.Error(w, `{"results":[{"lock":2,"error":"denied","message":"m"}]}`, http.StatusOK)
	}))
	must(c.Lock(background, "a"))
	close(granted)
	expect(t, must(c.Lock(background, "later")).Unlock(), nil)
	expect(t, errorOf(rival.TryLock(background, "a")), ErrBusy)
}

func TestARenewalRevealsASilentPoll(t *testing.T) {
	p := startProxy(t)
	p.next("/events", staySilent)
	held := must(p.rival().Lock(background, "a", Notify()))
	go func() {
		<-held.Wanted()
		held.Unlock()
	}()
	must(p.client(Config{Lease: shortLease}).Lock(background, "a", Wait(pollTimeout-time.Second)))
}

func TestOnlyAnExplicitLeaseIsSent(t *testing.T) {
	p := startProxy(t)
	must(p.client(Config{}).Lock(background, "a"))
	check(t, p.count(opening) > 0 && p.count("lease_ms") == 0, "the cluster chooses the lease")
	expect(t, errorOf(p.client(Config{Lease: time.Minute}).Lock(background, "b")), ErrUnsupported)
}

func TestTLSIsVerifiedAndResumed(t *testing.T) {
	p := newProxy(t)
	p.StartTLS()
	trusting := &tls.Config{RootCAs: x509.NewCertPool()}
	trusting.RootCAs.AddCert(p.Certificate())
	c := p.client(Config{TLS: trusting})
	must(c.Lock(background, "a"))
	p.CloseClientConnections()
	must(c.TryLock(background, "b"))
	check(t, p.resumed.Load() > 0, "the second connection resumes the TLS session")
	_, err := p.client(Config{}).Lock(background, "c")
	check(t, strings.Contains(fmt.Sprint(err), "no server has a valid certificate"), "an unknown authority is reported")
}

func TestAHandshakeWaitsForItsTurn(t *testing.T) {
	p := newProxy(t)
	p.StartTLS()
	c := p.client(Config{TLS: p.Client().Transport.(*http.Transport).TLSClientConfig})
	gate := gateTo(p.Listener.Addr().String())
	for range maxHandshakes {
		gate <- struct{}{}
	}
	expect(t, errorOf(c.TryLock(background, "a")), ErrUnavailable)
	<-gate
	must(gate.enter(background)) // This handshake never ends.
	must(c.Lock(background, "a"))
}

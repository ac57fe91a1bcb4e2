package ringlock

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"net/http"
	"time"
)

const (
	firstProbeDelay = 750 * time.Millisecond
	probeInterval   = time.Second

	// The server ends a limited wait, and its answer may take this long to arrive.
	timeoutAllowance = 500 * time.Millisecond
)

func (c *Client) acquireStream(caller context.Context, r *request) (lock *Lock, err error) {
	ctx, cancel := r.withLimit(caller, timeoutAllowance)
	defer cancel()
	queued, mayHold := false, false
	err = c.withFailover(ctx, r.until(), func(server *server, o *outage) (err error) {
		var id [16]byte
		if _, err := rand.Read(id[:]); err != nil {
			return err
		}
		body := r.body(hex.EncodeToString(id[:]))
		s := newStream(c, server, body)
		if lock, err = s.acquire(ctx, body); err == nil {
			return nil
		}
		queued = s.queued.Load()
		mayHold = !s.abandon(ctx, err) || mayHold
		// A server without a majority also lets a request wait, but for less than three seconds.
		if s.confirmations.Load() > 3 {
			*o = newOutage()
		}
		return err
	})
	switch overdue := err == context.DeadlineExceeded && caller.Err() == nil; {
	case overdue && queued:
		err = ErrTimeout
	case overdue:
		err = new(outage).describe()
	case r.path == oncePath && mayHold && errors.Is(err, ErrBusy):
		err = unavailable("the job may not have run: its lock is taken, possibly by an earlier attempt whose response was lost")
	}
	return lock, err
}

func (s *stream) acquire(ctx context.Context, r request) (*Lock, error) {
	sent := now()
	outcome := make(chan error, 1)
	go s.follow(r, outcome)
	err := s.awaitGrant(ctx, outcome)
	if err != nil {
		return nil, err
	}
	if r.atLeast > 0 {
		err = s.startJob(sent, r.atLeast)
	} else {
		err = s.startLease(ctx, sent)
	}
	if err != nil {
		return nil, err
	}
	s.renewal = time.AfterFunc(s.lease.left()/3, s.keepRenewing)
	return newLock(s.client.work, s, s.lease, s.grant.Token, s.wanted), nil
}

// awaitGrant gives up if the server twice fails to confirm that the request is waiting.
func (s *stream) awaitGrant(ctx context.Context, outcome <-chan error) error {
	probing, stop := context.WithCancel(ctx)
	defer stop()
	defer time.AfterFunc(firstProbeDelay, func() {
		defer stop()
		for failures := 0; failures < 2; {
			_, err := s.askServer(probing, failures, probeInterval)
			if probing.Err() != nil {
				return
			}
			s.queued.Store(err == nil)
			if failures = streak(failures, err != nil); failures == 0 {
				s.confirmations.Add(1)
				sleep(probing, probeInterval)
			}
			s.client.servers.leaveAfter(s.server, err)
		}
	}).Stop()
	select {
	case err := <-outcome:
		return err
	case <-probing.Done():
		return errSilent
	}
}

// startLease asks again if a wait or a pause has used up much of the time that came with the grant.
func (s *stream) startLease(ctx context.Context, sent instant) error {
	valid := s.grant.valid()
	for attempt, needed := 0, valid*3/4; sent.add(valid).left() <= needed; attempt, needed = attempt+1, 0 {
		if attempt == 3 || s.lease.hasEnded() {
			return errors.New("the server has not confirmed the grant in time")
		}
		sent = now()
		r, _ := s.askServer(ctx, attempt, probeInterval) // A failure brings no time.
		valid = r.valid()
	}
	s.lease.extend(sent, valid)
	return nil
}

// startJob sets the minimum hold before the lease starts, because the server keeps the lock even if
// the program pauses. From then on others skip the job, so a failure is final.
func (s *stream) startJob(sent instant, atLeast time.Duration) error {
	c := s.client
	fields := map[string]int64{"at_least_ms": wholeMilliseconds(atLeast)}
	for attempt := 0; attempt < 3; attempt++ {
		_, err := c.call(s.response, s.server.transportFor(attempt), requestTimeout, http.MethodPost, s.url+"/keep", fields)
		if final := refusalIn(err); final != nil {
			return final
		} else if errors.Is(err, errLimit) {
			return &Error{errLimit.Code, err.Error()}
		} else if err == nil && s.startLease(s.response, sent) == nil && s.lease.left() > 0 {
			return nil
		}
		sleep(s.response, retryInterval)
	}
	return ErrLost
}

// abandon ends a failed attempt, and reports whether it has certainly left no lock behind. A grant
// may be on its way, and without a release it would block others for a lease.
func (s *stream) abandon(ctx context.Context, cause error) bool {
	s.hangUp()
	if response, ok := cause.(*statusError); ok && response.refusal != nil {
		return true
	}
	if !s.sent.Load() {
		s.client.servers.leave(s.server)
		return true
	}
	released := make(chan bool, 1)
	s.client.work.add()
	go func() {
		defer s.client.work.done()
		released <- s.release(false)
	}()
	select {
	case wasHeld := <-released:
		return wasHeld
	case <-ctx.Done():
		return false
	}
}

package ringlock

import (
	"context"
	"time"
)

const (
	unlockTimeout = 3 * time.Second
	// A call that gives up waits this long to leave the queue, in case the program then exits.
	withdrawalTimeout = 100 * time.Millisecond
)

func (c *Client) acquireInSession(ctx context.Context, r *request) (*Lock, error) {
	if !c.work.begin() {
		return nil, ErrClosed
	}
	defer c.work.done()
	t, err := c.awaitTicket(ctx, r)
	if err != nil {
		return nil, err
	}
	return newLock(c.work, t, t.session.lease, t.token, t.wanted), nil
}

// awaitTicket returns a granted ticket, which the caller must release.
func (c *Client) awaitTicket(ctx context.Context, r *request) (*ticket, error) {
	for since := r.started; ctx.Err() == nil; {
		t := c.newTicket(r, since)
		err := t.awaitGrant(ctx)
		if err == nil {
			return t, nil
		}
		sent, queued := t.withdraw()
		switch {
		case err != errSessionEnded && err != errAskAgain:
			return nil, err
		case r.kind == kindBarrier && sent:
			return nil, errArrivalLost
		case err == errAskAgain || queued:
			since = time.Now()
		case r.kind == kindOnce && sent:
			// Another attempt could meet the lock of this one, and then nobody would run the job.
			return nil, unavailable("the job has not run here, because the session ended while it was requesting the lock")
		case time.Since(since) >= c.config.OutageTimeout:
			return nil, unavailable("the session ended before the request was answered; check the servers and the network")
		}
		sleep(ctx, retryInterval)
	}
	return nil, ctx.Err()
}

// newTicket submits the request to the client's session, or to a new one if that has ended.
func (c *Client) newTicket(r *request, since time.Time) *ticket {
	t := &ticket{request: r, changed: make(chan struct{}, 1), outage: outage{since: since}}
	if r.notify && r.kind != kindBarrier {
		t.wanted = make(chan struct{})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil || !t.join(c.session) {
		c.session = newSession(c)
		t.join(c.session)
	}
	return t
}

// join fails if the session has ended.
func (t *ticket) join(s *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lease.hasEnded() {
		return false
	}
	t.session = s
	switch t.request.kind {
	case kindBarrier:
		t.submit(opArrive, t.outage)
	case kindCampaign:
		t.submit(opCampaign, t.outage)
	default:
		t.submit(opLock, t.outage)
	}
	return true
}

// awaitGrant waits for the grant and the minimum hold. After an error, the caller must withdraw.
func (t *ticket) awaitGrant(ctx context.Context) error {
	s, r := t.session, t.request
	cancelled, closing := ctx.Done(), s.client.work.closing
	var timer *time.Timer
	var due <-chan time.Time
	if r.isLimited() {
		timer = time.NewTimer(time.Until(r.until()))
		defer timer.Stop()
		due = timer.C
	}
	for {
		select {
		case <-t.changed:
		case <-s.lease.ctx.Done():
		case <-due:
			if left := firstAnswerTimeout - time.Since(r.started); left > 0 {
				timer.Reset(left)
			}
		case <-cancelled:
			return ctx.Err()
		case <-closing:
			return ErrClosed
		}
		s.mu.Lock()
		done, err := t.advance()
		if t.operation == opKeep {
			cancelled, closing = nil, nil // Others may already be skipping the job, so it is too late to cancel.
		}
		s.mu.Unlock()
		if done || err != nil {
			return err
		}
	}
}

// advance returns neither true nor an error while the call has to wait. It needs the mutex.
func (t *ticket) advance() (bool, error) {
	switch lease, r := t.session.lease, t.request; {
	case t.err != nil:
		return false, t.err
	case lease.hasEnded() || t.granted && lease.left() == 0:
		return false, errSessionEnded
	case t.granted && (r.atLeast == 0 || t.kept):
		return true, nil
	case t.granted && t.operation == opLock:
		t.submit(opKeep, newOutage())
	case !r.isLimited() || !hasPassed(r.until()) || t.operation == opWithdraw:
	case t.queued && t.operation == opArrive:
		t.submit(opWithdraw, newOutage())
	case t.queued:
		return false, ErrTimeout
	case t.session.failing && time.Since(r.started) >= firstAnswerTimeout:
		// While the servers work, the request only waits for its turn in a batch.
		return false, t.outage.describe()
	}
	return false, nil
}

// withdraw gives up the request, and reports how far it had come.
func (t *ticket) withdraw() (sent, queued bool) {
	t.session.mu.Lock()
	t.release()
	sent, queued = t.number != 0, t.queued
	t.session.mu.Unlock()
	if queued {
		t.awaitRelease(withdrawalTimeout)
	}
	return sent, queued
}

func (t *ticket) unlock(lost bool) bool {
	t.session.mu.Lock()
	t.lost = lost
	t.release()
	t.session.mu.Unlock()
	return t.awaitRelease(unlockTimeout)
}

// awaitRelease reports whether the cluster confirms the release in time.
func (t *ticket) awaitRelease(timeout time.Duration) bool {
	for end := time.Now().Add(timeout); ; {
		t.session.mu.Lock()
		removed, released := t.removed, t.released
		t.session.mu.Unlock()
		if removed || !await(t.changed, time.Until(end)) {
			return released
		}
	}
}

package ringlock

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"
)

var errArrivalLost = unavailable("the arrival is not repeated, because it may have been counted before the session was lost")

func (c *Client) arriveInSession(ctx context.Context, r *request) (*BarrierResult, error) {
	t, err := c.awaitTicket(ctx, r)
	if err != nil {
		return nil, err
	}
	result, err := t.readOutcome(ctx)
	t.session.mu.Lock()
	defer t.session.mu.Unlock()
	t.release()
	if err != nil && ctx.Err() == nil && t.session.lease.hasEnded() && !errors.Is(err, ErrBroken) {
		err = errArrivalLost
	}
	return result, err
}

// readOutcome asks how the barrier has ended. The wait limit no longer applies, because the others
// may have passed. The end of the session cancels it.
func (t *ticket) readOutcome(ctx context.Context) (*BarrierResult, error) {
	s, c := t.session, t.session.client
	until := time.Now().Add(c.config.OutageTimeout)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.lease.ctx, cancel)()
	select {
	case s.reading <- struct{}{}:
		defer func() { <-s.reading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var result *BarrierResult
	err := c.withFailover(ctx, until, func(server *server, o *outage) error {
		// The first round passes silent servers quickly, and later ones allow for a large outcome.
		timeout := requestTimeout
		if o.failures >= c.servers.count() {
			timeout = pollTimeout
		}
		var read BarrierResult
		m := message{method: http.MethodGet, path: "/barriers/" + strconv.FormatUint(t.number, 10), maxBytes: maxBarrierBytes}
		if err := s.send(ctx, server, timeout, m, &read); err != nil {
			return err
		}
		if read.Index < 0 || read.Index >= len(read.Values) {
			return errors.New("the server does not have the outcome of the barrier")
		}
		result = &read
		return nil
	})
	return result, err
}

package ringlock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

var errSilent = errors.New("the server does not answer")

// renew makes one attempt to renew a session. An attempt that takes longer than the
// time-out is reported as failed, but its response still counts.
func (c *Client) renew(ctx context.Context, l *lease, server *server, timeout time.Duration, send func() (reply, error)) error {
	var report sync.Once
	fail := func(err error) {
		report.Do(func() {
			if name := c.servers.describe(server); ctx.Err() == nil && l.fail(fmt.Errorf("%s: %w", name, err)) {
				c.events.report(RenewalFailed, name, err)
				c.servers.suspect(server)
			}
		})
	}
	defer time.AfterFunc(timeout, func() { fail(errSilent) }).Stop()
	sent := now()
	r, err := send()
	switch {
	case err == nil:
		report.Do(func() {})
		l.extend(sent, r.valid())
	case errors.Is(err, errGone):
		l.lose(err)
	default:
		fail(err)
	}
	return err
}

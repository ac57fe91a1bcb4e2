package ringlock

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"time"
)

// A watch is opened again after this time, so that a frozen server is noticed.
const watchPeriod = 5 * time.Second

// A Leader is the winner of an election.
type Leader struct {
	Value string
	Token uint64
}

// Campaign waits until this caller leads. Others can read the value, which has up to 64 bytes.
// Unlock resigns. The candidacy shares the client's session, so revoking the leader ends all its
// locks.
func (c *Client) Campaign(ctx context.Context, name, value string, options ...Option) (*Lock, error) {
	return c.acquire(ctx, &request{kind: kindCampaign, name: name, value: value}, options)
}

// Leader returns the leader, or nil if there is none.
func (c *Client) Leader(ctx context.Context, name string) (*Leader, error) {
	var r reply
	err := c.untilShutdown(ctx, func(ctx context.Context) (err error) {
		if c.standIn != nil {
			r, _, err = c.standIn.leader(ctx, c, name)
			return err
		}
		return c.withFailover(ctx, time.Time{}, func(server *server, _ *outage) (err error) {
			r, err = c.askLeader(ctx, server, name)
			c.servers.leaveAfter(server, err)
			return err
		})
	})
	return r.leader(), err
}

func (c *Client) askLeader(ctx context.Context, server *server, name string) (r reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	body, err := c.get(ctx, server, "/v1/leader", name)
	if err != nil {
		return r, err
	}
	text, err := readBody(body)
	if err == nil && (json.Unmarshal(text, &r) != nil || r.Error != "") {
		return reply{}, errForeignReply
	}
	return r, err
}

// WatchLeader calls changed with the present leader and after each change, or with nil while there
// is no leader. It returns when the context ends or no server works.
func (c *Client) WatchLeader(ctx context.Context, name string, changed func(*Leader)) error {
	var last reply
	report := func(r reply) {
		if r != last {
			last = r
			changed(r.leader())
		}
	}
	return c.untilShutdown(ctx, func(ctx context.Context) (err error) {
		if c.standIn != nil {
			return c.standIn.watch(ctx, c, name, report)
		}
		for err == nil {
			err = c.withFailover(ctx, time.Time{}, func(server *server, _ *outage) error {
				err := c.watch(ctx, server, name, report)
				c.servers.leaveAfter(server, err)
				return err
			})
		}
		return err
	})
}

// watch reads one stream. It succeeds if the server has reported anything.
func (c *Client) watch(ctx context.Context, server *server, name string, report func(reply)) error {
	ctx, cancel := context.WithTimeout(ctx, watchPeriod)
	defer cancel()
	body, err := c.get(ctx, server, "/v1/leader/watch", name)
	if err != nil {
		return err
	}
	defer body.Close()
	err = errors.New("the response has no event")
	for lines := bufio.NewScanner(body); lines.Scan(); {
		var r reply
		if json.Unmarshal(lines.Bytes(), &r) == nil && (r.Event == "leader" || r.Event == "no_leader") {
			err = nil
			report(r)
		}
	}
	return err
}

func (r reply) leader() *Leader {
	if r.Event != "leader" {
		return nil
	}
	return &Leader{r.Value, r.Token}
}

package ringlock

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	minRenewalInterval = 20 * time.Millisecond
	releaseTimeout     = time.Second
	maxStreamRenewals  = 4
)

// A stream is a request whose lock belongs to one open response at one server.
type stream struct {
	client *Client
	server *server
	url    string
	lease  *lease
	wanted chan struct{}

	// The server keeps the lock while the response is open, also after the lease has ended.
	response context.Context
	hangUp   context.CancelFunc

	sent atomic.Bool
	// These record how often the server has confirmed the wait, and whether it still does.
	confirmations atomic.Int32
	queued        atomic.Bool

	grant   reply
	renewal *time.Timer
}

func newStream(client *Client, server *server, r request) *stream {
	s := &stream{client: client, server: server, url: server.url + "/v1/holds/" + r.ID, lease: newLease()}
	s.response, s.hangUp = context.WithCancel(context.Background())
	if r.Notify {
		s.wanted = make(chan struct{})
	}
	return s
}

// follow sends the request, reports its outcome, and reads the response until it ends.
func (s *stream) follow(r request, outcome chan<- error) {
	defer s.hangUp()
	body, err := s.client.open(traceSending(s.response, &s.sent), s.server.pooled, http.MethodPost, s.server.url+r.path, r)
	if err != nil {
		s.lease.lose(err)
		outcome <- err
		return
	}
	defer body.Close()
	lines := bufio.NewScanner(body)
	lines.Buffer(make([]byte, 256), maxReplyBytes)
	if s.grant, err = nextEvent(lines); err == nil && s.grant.Event != "granted" {
		err = errForeignReply
	}
	outcome <- err
	for listening := r.Notify; err == nil; {
		var line reply
		if line, err = nextEvent(lines); listening && line.Event == "wanted" {
			listening = false
			close(s.wanted)
		} else if line.Event == "lost" {
			s.lease.lose(reply{Error: errGone.Code, Message: "the server has lost the lock", Reason: line.Reason}.failure())
		}
	}
	s.lease.lose(fmt.Errorf("the stream from %s has ended: %w", s.server.url, err))
}

var errResponseEnded = errors.New("the response ended without a result")

func nextEvent(lines *bufio.Scanner) (reply, error) {
	for lines.Scan() {
		var line reply
		switch {
		case json.Unmarshal(lines.Bytes(), &line) != nil:
			return reply{}, errForeignReply
		case line.Error != "":
			return reply{}, line.failure()
		case line.Event != "heartbeat":
			return line, nil
		}
	}
	return reply{}, errResponseEnded
}

func (s *stream) keepRenewing() {
	for left := s.lease.left(); left > 0; left = s.lease.left() {
		delay := left/5 + minRenewalInterval
		hedge(s.lease.ctx, maxStreamRenewals, func(int) time.Duration { return delay }, func(ctx context.Context, n int) bool {
			err := s.client.renew(ctx, s.lease, s.server, delay, func() (reply, error) { return s.askServer(ctx, n, left) })
			return err == nil || refusalIn(err) != nil
		})
		sleep(s.lease.ctx, s.lease.left()/3+minRenewalInterval)
	}
}

func (s *stream) askServer(ctx context.Context, attempt int, timeout time.Duration) (reply, error) {
	return s.client.call(ctx, s.server.transportFor(attempt), timeout, http.MethodPost, s.url+"/renew", nil)
}

func (s *stream) unlock(lost bool) bool {
	defer s.hangUp()
	s.renewal.Stop()
	s.lease.end()
	wasHeld := s.release(lost)
	if wasHeld {
		sleep(s.response, releaseTimeout) // A response that ends by itself leaves a reusable connection.
	}
	return wasHeld
}

// release reports whether the server confirms that the lock was held until now. It tries twice,
// because a pooled connection may be dead.
func (s *stream) release(lost bool) bool {
	c, target := s.client, s.url
	if lost {
		target += "?lost=true"
	}
	for attempt := 0; attempt < 2; attempt++ {
		r, err := c.call(context.Background(), s.server.transportFor(attempt), releaseTimeout, http.MethodDelete, target, nil)
		if err == nil {
			return r.WasHeld
		}
		c.servers.leaveAfter(s.server, err)
	}
	return false
}

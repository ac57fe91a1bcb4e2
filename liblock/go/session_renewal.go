package ringlock

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

const maxSessionRenewals = 2

// keepRenewing renews the session until it is lost or no longer used.
func (s *session) keepRenewing() {
	for sleep(s.lease.ctx, s.untilRenewal()) {
		s.mu.Lock()
		if s.isEmpty() && !s.used {
			s.lease.end()
		}
		s.used = false
		s.mu.Unlock()
		s.renew()
	}
}

// untilRenewal aims at a third of the time that is left, less a random part that spreads the clients.
func (s *session) untilRenewal() time.Duration {
	return max(s.lease.left()/3-rand.N(s.length/20), s.length/10)
}

func (s *session) renew() {
	servers := s.client.servers
	var mu sync.Mutex
	next := servers.first()
	hedge(s.lease.ctx, maxSessionRenewals, s.renewalDelay, func(ctx context.Context, attempt int) bool {
		mu.Lock()
		if attempt > 0 {
			s.pool.closeIdle()
			next = servers.after(next)
		}
		server := next
		mu.Unlock()
		var renewed struct {
			reply
			LastEvent uint64 `json:"last_event"`
		}
		left := s.lease.left()
		if left == 0 || s.client.renew(ctx, s.lease, server, s.renewalDelay(attempt), func() (reply, error) {
			err := s.call(ctx, server, left, http.MethodPut, "", nil, &renewed)
			if err == nil && renewed.ValidMS <= 0 {
				err = errForeignReply
			}
			return renewed.reply, err
		}) != nil {
			return false
		}
		if attempt > 0 {
			servers.prefer(server)
		}
		servers.worked(server)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.movePoll()
		s.expectEvent(renewed.LastEvent)
		return true
	})
}

// renewalDelay shrinks again near the deadline, so that the end of an outage is not missed.
func (s *session) renewalDelay(attempt int) time.Duration {
	return max(min(s.attemptTimeout(attempt), s.lease.left()/3), min(minAttemptTimeout, s.length/8))
}

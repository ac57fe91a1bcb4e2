package ringlock

import (
	"context"
	"net/http"
	"strconv"
	"time"
)

const (
	// A server answers a poll within 10 s.
	pollTimeout = 25 * time.Second
	// An event that a renewal has announced may take this long to arrive.
	eventAllowance = 250 * time.Millisecond
)

// The session's mutex protects its pollState.
type pollState struct {
	listeners int // This counts the tickets that expect an event.
	running   bool
	after     uint64

	// These describe the poll in flight, if there is one.
	server *server
	cancel context.CancelFunc
}

// addListener needs the mutex.
func (s *session) addListener() {
	if s.poll.listeners++; !s.poll.running {
		s.poll.running = true
		go s.keepPolling()
	}
}

func (s *session) keepPolling() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for failures := 0; s.poll.listeners > 0 && !s.lease.hasEnded(); {
		ctx, cancel := context.WithCancel(s.lease.ctx)
		server, after := s.client.servers.first(), s.poll.after
		s.poll.server, s.poll.cancel = server, cancel
		s.mu.Unlock()
		events, ok := s.fetchEvents(ctx, server, after)
		if failures = streak(failures, !ok); !ok {
			sleep(ctx, s.attemptTimeout(failures-1)/10)
		}
		cancel()
		s.mu.Lock()
		for _, event := range events {
			if t := s.tickets[event.Lock]; t != nil && event.State == "granted" {
				t.handleGrant(event)
			} else if t != nil {
				t.handleResult(server, opKeep, event)
				t.handleWanted(event)
			}
			s.poll.after = max(s.poll.after, event.Number)
		}
	}
	s.poll.running, s.poll.server, s.poll.cancel = false, nil, nil
}

func (s *session) fetchEvents(ctx context.Context, server *server, after uint64) (events []result, ok bool) {
	var response struct {
		Events []result `json:"events"`
	}
	err := s.call(ctx, server, pollTimeout, http.MethodGet, "/events?after="+strconv.FormatUint(after, 10), nil, &response)
	if err == nil && response.Events != nil {
		return response.Events, true
	}
	if ctx.Err() == nil {
		s.client.servers.leave(server)
	}
	return nil, false
}

// movePoll restarts a poll at a server that the client has left. It needs the mutex.
func (s *session) movePoll() {
	if s.poll.server != nil && s.poll.server != s.client.servers.first() {
		s.poll.cancel()
	}
}

// expectEvent restarts a poll that does not deliver the event, because its server or its connection
// may have vanished. It needs the mutex.
func (s *session) expectEvent(number uint64) {
	if s.poll.cancel != nil && number > s.poll.after {
		time.AfterFunc(eventAllowance, s.poll.cancel) // This has no effect on a later poll.
	}
}

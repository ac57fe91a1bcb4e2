package ringlock

import (
	"container/list"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"
)

const (
	// The time-out of an attempt grows with failures, so that overload causes few new handshakes.
	minAttemptTimeout = time.Second
	maxAttemptTimeout = 4 * time.Second
)

var errSessionEnded = errors.New("the session has ended")

// A session holds any number of locks under one lease, by the rules of docs/reference/http-sessions.md. It has
// three goroutines: the sender (session_sender.go), the renewer (session_renewal.go) and the poller
// (session_events.go). None of them depends on the context of a call.
type session struct {
	client   *Client
	lease    *lease
	pool     connectionPool
	work     chan struct{} // This wakes the sender.
	reading  chan struct{} // This admits one call at a time to read the outcome of a barrier.
	finished chan struct{} // The sender closes this after it has closed the session.

	// The sender sets these when the session opens, before it starts the other goroutines.
	path, headers string
	length        time.Duration

	mu sync.Mutex
	// These have at most one entry for each call in progress, held lock and unanswered release.
	queue   list.List          // It has the tickets whose operation is not answered yet.
	tickets map[uint64]*ticket // It has the tickets that may have been sent.

	lastNumber, acknowledged uint64
	used                     bool // The session has had a request since the last renewal.
	sending                  bool
	failing                  bool // The sender's last attempt has failed.
	poll                     pollState
}

func newSession(client *Client) *session {
	return &session{
		client:   client,
		lease:    newLease(),
		pool:     connectionPool{servers: client.servers},
		work:     make(chan struct{}, 1),
		reading:  make(chan struct{}, 1),
		finished: make(chan struct{}),
		headers:  "User-Agent: ringlock-go\r\nContent-Type: application/json\r\n" + clockHeader + ": " + clockValue + "\r\n",
		tickets:  map[uint64]*ticket{},
	}
}

// attemptTimeout doubles each time that all servers have failed.
func (s *session) attemptTimeout(failures int) time.Duration {
	if rounds := failures / s.client.servers.count(); rounds < 2 {
		return minAttemptTimeout << rounds
	}
	return maxAttemptTimeout
}

// open makes one attempt to open the session.
func (s *session) open(server *server, timeout time.Duration) error {
	body, err := json.Marshal(struct {
		Label   string `json:"label"`
		LeaseMS int64  `json:"lease_ms,omitzero"`
	}{s.client.config.Label, wholeMilliseconds(s.client.config.Lease)})
	if err != nil {
		return err
	}
	var opened struct {
		reply
		ID      string `json:"id"`
		Secret  string `json:"secret"`
		LeaseMS int64  `json:"lease_ms"`
	}
	sent := now()
	m := message{method: http.MethodPost, path: "/v1/sessions", headers: s.headers, token: *s.client.token.Load(), body: body}
	err = s.pool.exchange(context.Background(), server, timeout, m, &opened)
	if errors.Is(err, errNotFound) {
		return unknownRequest(server, err.Error())
	} else if err != nil {
		return err
	}
	if opened.ID == "" || opened.LeaseMS <= 0 || !isHeaderWord(opened.Secret) {
		return errForeignReply
	}
	s.path = "/v1/sessions/" + url.PathEscape(opened.ID)
	s.headers += "Ringlock-Secret: " + opened.Secret + "\r\n"
	s.length = time.Duration(opened.LeaseMS) * time.Millisecond
	s.lease.margin = max(s.length-time.Duration(opened.ValidMS)*time.Millisecond, 0)
	s.lease.extend(sent, opened.valid())
	go s.keepRenewing()
	return nil
}

// call makes one attempt at a request of the open session.
func (s *session) call(ctx context.Context, server *server, timeout time.Duration, method, route string, body []byte, result any) error {
	return s.send(ctx, server, timeout, message{method: method, path: route, body: body}, result)
}

// send is like call for a message whose path is relative to the session.
func (s *session) send(ctx context.Context, server *server, timeout time.Duration, m message, result any) error {
	m.path, m.headers, m.token = s.path+m.path, s.headers, *s.client.token.Load()
	err := s.pool.exchange(ctx, server, timeout, m, result)
	if errors.Is(err, errGone) {
		s.lease.lose(err)
	} else if errors.Is(err, errNotFound) {
		return errors.New(unknownRequest(server, err.Error()).Message) // Another server may know the session.
	}
	return err
}

// isEmpty needs the mutex.
func (s *session) isEmpty() bool {
	return len(s.tickets) == 0 && s.queue.Len() == 0
}

// isInUse reports whether the program holds a lock or waits for anything. It needs the mutex.
func (s *session) isInUse() bool {
	for _, t := range s.tickets {
		if t.operation != opRelease {
			return true
		}
	}
	for e := s.queue.Front(); e != nil; e = e.Next() {
		if e.Value.(*ticket).operation != opRelease {
			return true
		}
	}
	return false
}

// closeIfUnused waits briefly for the remaining releases, because the program may be about to exit.
func (s *session) closeIfUnused() {
	s.mu.Lock()
	unused := !s.isInUse()
	if unused {
		s.lease.end()
	}
	s.mu.Unlock()
	if unused {
		await(s.finished, firstAnswerTimeout)
	}
	s.pool.closeIdle()
}

// finish closes a session that has ended and has no tickets. If that fails, the session expires.
// A lock remains only if its release was given up after a loss.
func (s *session) finish() {
	if s.path != "" {
		_ = s.call(context.Background(), s.client.servers.first(), minAttemptTimeout, http.MethodDelete, "?lost=true", nil, &struct{}{})
	}
	s.pool.close()
	close(s.finished)
}

// signal wakes the receiver of a channel with room for one value.
func signal(channel chan<- struct{}) {
	select {
	case channel <- struct{}{}:
	default:
	}
}

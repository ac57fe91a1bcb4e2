package ringlock

import (
	"context"
	"sync"
	"time"
)

const (
	standInLease  = 365 * 24 * time.Hour
	standInMargin = 200 * time.Millisecond
)

// A StandIn replaces the cluster in unit tests. It keeps its locks in memory, and needs neither a
// server nor the network. Its clients contend with each other as real ones do, but lose a lock only
// through Lose or MaxHold. It is safe for concurrent use.
type StandIn struct {
	mu        sync.Mutex
	changed   chan struct{} // This is closed and replaced after each change.
	lastToken uint64
	resources map[standInName]*standInResource
	rounds    map[standInName]*standInRound
}

type standInName struct{ lockspace, name string }

// NewStandIn returns a stand-in without any locks.
func NewStandIn() *StandIn {
	return &StandIn{
		changed:   make(chan struct{}),
		resources: map[standInName]*standInResource{},
		rounds:    map[standInName]*standInRound{},
	}
}

// Client returns a new client of the stand-in. It ignores the environment, and the fields of the
// configuration that describe servers and credentials.
func (s *StandIn) Client(config Config) (*Client, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	return &Client{config: config, servers: &serverList{}, work: newWorkload(), standIn: s}, nil
}

// Lose is like LoseIn for the default lockspace.
func (s *StandIn) Lose(name string) bool {
	return s.LoseIn(defaultLockspace, name)
}

// LoseIn revokes the lock from all its holders, and reports whether there were any. As in a real
// cluster, their clients lose their other locks and leaderships too, and break the barriers at which
// they wait. The losses have the reason Revoked, and the names are free at once. The clients remain
// usable.
func (s *StandIn) LoseIn(lockspace, name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	sessions := map[*Client]bool{}
	for _, e := range s.resources[standInName{lockspace, name}].granted() {
		sessions[e.client] = true
	}
	var lost []*standInEntry
	for _, resource := range s.resources {
		for _, e := range resource.granted() {
			if sessions[e.client] {
				e.lease.lose(reply{Error: errGone.Code, Message: "the test has revoked the lock", Reason: string(Revoked)}.failure())
				lost = append(lost, e)
			}
		}
	}
	for _, e := range lost {
		e.remove()
	}
	s.breakRounds(sessions)
	return len(lost) > 0
}

// announce wakes all calls that wait. It needs the mutex.
func (s *StandIn) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// await waits until the condition holds, or the context or the request's wait has ended. It needs
// the mutex, and releases it while it waits.
func (s *StandIn) await(ctx context.Context, r *request, condition func() bool) error {
	limited := ctx
	if r.isLimited() {
		var cancel context.CancelFunc
		limited, cancel = context.WithDeadline(ctx, r.until())
		defer cancel()
	}
	for !condition() {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case r.isTry():
			return ErrBusy
		case limited.Err() != nil:
			return ErrTimeout
		}
		changed := s.changed
		s.mu.Unlock()
		select {
		case <-changed:
		case <-limited.Done():
		}
		s.mu.Lock()
	}
	return nil
}

// holders also returns a channel that is closed after the next change.
func (s *StandIn) holders(ctx context.Context, c *Client, name string) (holders []Holder, changed <-chan struct{}, err error) {
	if err := (&request{name: name}).complete(c.config.Lockspace, nil); err != nil {
		return nil, nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.resources[standInName{c.config.Lockspace, name}].granted() {
		holders = append(holders, e.holder)
	}
	return holders, s.changed, ctx.Err()
}

// leader returns the reply that a server would send.
func (s *StandIn) leader(ctx context.Context, c *Client, name string) (reply, <-chan struct{}, error) {
	holders, changed, err := s.holders(ctx, c, name)
	if err != nil || len(holders) == 0 || holders[0].Shared {
		return reply{Event: "no_leader"}, changed, err
	}
	return reply{Event: "leader", Value: holders[0].Label, Token: holders[0].Token}, changed, nil
}

func (s *StandIn) watch(ctx context.Context, c *Client, name string, report func(reply)) error {
	for {
		r, changed, err := s.leader(ctx, c, name)
		if err != nil {
			return err
		}
		report(r)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

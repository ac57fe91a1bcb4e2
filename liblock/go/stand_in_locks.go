package ringlock

import (
	"context"
	"slices"
	"time"
)

// A standInResource is the queue of one name. The stand-in's mutex protects it and its entries.
type standInResource struct {
	standIn *StandIn
	name    standInName
	entries []*standInEntry // The holders come first, and the waiters follow in their order.
	holders int
	kept    bool // A minimum hold is running.
}

// A standInEntry is a request that holds a lock or waits for it.
type standInEntry struct {
	resource *standInResource
	client   *Client
	request  *request
	lease    *lease // This is nil until the grant.
	holder   Holder
	wanted   chan struct{}
	notified bool
}

func (s *StandIn) take(ctx context.Context, c *Client, r *request) (*Lock, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	name := standInName{r.lockspace, r.name}
	if s.resources[name] == nil {
		s.resources[name] = &standInResource{standIn: s, name: name}
	}
	e := &standInEntry{resource: s.resources[name], client: c, request: r}
	e.holder = Holder{Shared: r.shared || r.slots > 1, Label: c.config.Label, Caller: "stand-in"}
	switch r.kind {
	case kindCampaign:
		e.holder.Label = r.value
	case kindOnce:
		Wait(0)(r)
	}
	if r.notify {
		e.wanted = make(chan struct{})
	}
	e.resource.entries = append(e.resource.entries, e)
	e.resource.advance()
	if err := s.await(ctx, r, func() bool { return e.lease != nil }); err != nil {
		e.remove()
		return nil, err
	}
	return newLock(c.work, e, e.lease, e.holder.Token, e.wanted), nil
}

// granted also accepts nil, which stands for a free name.
func (r *standInResource) granted() []*standInEntry {
	if r == nil {
		return nil
	}
	return r.entries[:r.holders]
}

// advance grants what it can, notifies the holders, and forgets an unused resource.
func (r *standInResource) advance() {
	for r.holders < len(r.entries) && r.admits(r.entries[r.holders]) {
		r.entries[r.holders].grant()
		r.holders++
	}
	if r.holders < len(r.entries) && !r.entries[r.holders].request.isTry() {
		for _, e := range r.granted() {
			if e.wanted != nil && !e.notified {
				e.notified = true
				close(e.wanted)
			}
		}
	}
	if len(r.entries) == 0 && !r.kept {
		delete(r.standIn.resources, r.name)
	}
	r.standIn.announce()
}

func (r *standInResource) admits(next *standInEntry) bool {
	for _, e := range r.granted() {
		bothShared := e.request.shared && next.request.shared
		hasFreeSlot := r.holders < e.request.slots && r.holders < next.request.slots
		if !bothShared && !hasFreeSlot {
			return false
		}
	}
	return !r.kept
}

func (e *standInEntry) grant() {
	r, s := e.resource, e.resource.standIn
	s.lastToken++
	e.holder.Token, e.holder.Since = s.lastToken, time.Now().Truncate(time.Second)
	e.lease = newLease()
	e.lease.margin = standInMargin
	e.lease.extend(now(), standInLease)
	if r.kept = e.request.atLeast > 0; r.kept {
		time.AfterFunc(e.request.atLeast, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			r.kept = false
			r.advance()
		})
	}
}

// remove reports whether the entry was still there.
func (e *standInEntry) remove() bool {
	r := e.resource
	i := slices.Index(r.entries, e)
	if i < 0 {
		return false
	}
	r.entries = slices.Delete(r.entries, i, i+1)
	if i < r.holders {
		r.holders--
	}
	r.advance()
	return true
}

func (e *standInEntry) unlock(bool) bool {
	s := e.resource.standIn
	s.mu.Lock()
	defer s.mu.Unlock()
	e.lease.end()
	return e.remove()
}

package ringlock

import (
	"context"
	"errors"
	"net/http"
	"runtime"
	"time"
)

// wakeSender needs the mutex.
func (s *session) wakeSender() {
	if s.sending {
		signal(s.work)
	} else {
		s.sending = true
		s.client.work.add()
		go s.keepSending()
	}
}

// keepSending opens the session, sends one batch at a time, and finally closes the session.
func (s *session) keepSending() {
	defer s.client.work.done()
	servers := s.client.servers
	var b batch
	var server *server
	var latency time.Duration
	for failures := 0; s.awaitWork(); {
		// Other goroutines change the preferred server too, but a round must try each one.
		if failures%servers.count() == 0 {
			server = servers.first()
		}
		timeout := max(s.attemptTimeout(failures), min(2*latency, maxAttemptTimeout))
		started := time.Now()
		var err error
		if s.path == "" {
			err = s.open(server, timeout)
		} else {
			err = s.sendBatch(&b, server, timeout)
		}
		if err == nil {
			if failures > 0 {
				servers.prefer(server)
				s.mu.Lock()
				s.failing = false
				s.mu.Unlock()
			}
			servers.worked(server)
			failures, latency = 0, time.Since(started)
			continue
		}
		servers.leaveAfter(server, err)
		s.handleFailure(server, err)
		if failures, server = failures+1, servers.after(server); failures%servers.count() == 0 && !isTimeout(err) {
			time.Sleep(timeout / 10)
		}
	}
}

// awaitWork waits for a ticket in the queue, and returns false if the sender should exit instead.
func (s *session) awaitWork() bool {
	for closing := s.client.work.closing; ; {
		s.mu.Lock()
		if s.isEmpty() && (s.path == "" || s.client.work.isClosing()) {
			s.lease.end()
		}
		hasWork, ended, empty := s.queue.Len() > 0, s.lease.hasEnded(), s.isEmpty()
		s.sending = hasWork || !ended
		s.mu.Unlock()
		switch {
		case hasWork:
			return true
		case ended && empty:
			s.finish()
			return false
		case ended:
			// The program still has a lost lock. Its release will start a new sender.
			s.pool.close()
			return false
		}
		select {
		case <-s.work:
		case <-closing:
			closing = nil
		case <-s.lease.ctx.Done():
		}
	}
}

// sendBatch sends the front of the queue. Tickets stay there until they are answered, so a batch
// covers every number above the acknowledged one, and never comes near the end of the window.
func (s *session) sendBatch(b *batch, server *server, timeout time.Duration) error {
	s.fill(b)
	if len(b.entries) == 0 {
		return nil
	}
	response := struct {
		Results []result `json:"results"`
	}{make([]result, 0, len(b.entries))}
	if err := s.call(context.Background(), server, timeout, http.MethodPost, b.route(), b.body, &response); err != nil {
		return err
	}
	if !b.isAnsweredBy(response.Results) {
		return errForeignReply
	}
	s.mu.Lock()
	s.acknowledged = s.lastNumber
	repeats := false
	for i, entry := range b.entries {
		entry.ticket.handleResult(server, entry.operation, response.Results[i])
		repeats = repeats || entry.operation == opRelease && !entry.ticket.removed
	}
	s.movePoll()
	s.mu.Unlock()
	if repeats {
		time.Sleep(retryInterval)
	} else if len(b.entries) > 1 {
		runtime.Gosched() // The callers that were just woken can then share the next batch.
	}
	return nil
}

func (s *session) fill(b *batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b.begin(s.acknowledged)
	ended := s.lease.left() == 0
	for e := s.queue.Front(); e != nil && b.hasRoom(e.Value.(*ticket).operation); {
		t := e.Value.(*ticket)
		e = e.Next()
		if ended && t.isHeld() {
			t.dequeue()
		} else if ended && t.operation != opRelease {
			t.fail(errSessionEnded)
		}
		if t.place == nil {
			continue
		}
		if t.number == 0 {
			s.lastNumber++
			t.number = s.lastNumber
			s.tickets[t.number] = t
		}
		b.add(t)
	}
	b.end()
}

// handleFailure ends the calls that should not wait for another attempt.
func (s *session) handleFailure(server *server, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	refusal, gone, silent := finalError(err), errors.Is(err, errGone), isTimeout(err)
	s.failing = true
	for e := s.queue.Front(); e != nil; {
		t := e.Value.(*ticket)
		e = e.Next()
		t.outage.add(server, err)
		signal(t.changed)
		switch {
		case t.operation == opRelease:
			if s.lease.hasEnded() && (gone || refusal != nil || time.Since(t.outage.since) > unlockTimeout) {
				t.remove()
			}
		case t.isHeld():
		case refusal != nil:
			t.fail(refusal)
		case silent && t.outage.failures == 1:
			// The cause may have been a dead connection, so even a try gets a second attempt.
		default:
			if verdict := t.outage.verdict(s.client, t.until()); verdict != nil {
				t.fail(verdict)
			}
		}
	}
	if s.path == "" && s.isEmpty() {
		s.lease.end()
	}
}

package ringlock

import (
	"log"
	"sync"
)

// While this many events wait for the hook, further ones are dropped.
const maxPendingEvents = 1024

// An EventKind says what an Event reports.
type EventKind string

// These are the kinds of events. A later version may add others.
const (
	// RenewalFailed means that one attempt has failed. The client goes on trying until the deadline.
	RenewalFailed EventKind = "renewal_failed"
	// ServerChanged means that the client has moved to another server, which has answered.
	ServerChanged EventKind = "server_changed"
)

// An Event is what Config.OnEvent receives.
type Event struct {
	Kind EventKind
	// Server is the URL, followed by the address if the URL has a host name.
	Server string
	// Err is the cause, or nil.
	Err error
}

// A reporter calls the hook in a goroutine of its own, so that the hook cannot delay the client.
type reporter struct {
	hook func(Event)

	mu      sync.Mutex
	pending []Event // The first one stays until the hook has returned.
}

func (r *reporter) report(kind EventKind, server string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hook == nil || len(r.pending) == maxPendingEvents {
		return
	}
	if r.pending = append(r.pending, Event{kind, server, err}); len(r.pending) == 1 {
		go r.deliver(r.pending[0])
	}
}

func (r *reporter) deliver(event Event) {
	defer func() {
		if failure := recover(); failure != nil {
			log.Printf("ringlock: Config.OnEvent has panicked: %v", failure)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.pending = r.pending[1:]; len(r.pending) > 0 {
			go r.deliver(r.pending[0])
		}
	}()
	r.hook(event)
}

package ringlock

import (
	"container/list"
	"errors"
	"time"
)

var errAskAgain = errors.New("the request has to be repeated with a new number")

// A ticket is the state of one numbered request in a session. The session's mutex protects its
// fields, and all methods in this file need it.
type ticket struct {
	session *session
	request *request
	changed chan struct{} // This wakes the call that waits for the ticket.
	wanted  chan struct{}

	number    uint64        // This is zero until the ticket is put into a batch.
	operation operation     // This is the latest operation that the program has asked for.
	place     *list.Element // This is nil once that operation is answered.
	outage    outage

	// These record what the cluster has reported. None of them is ever reset.
	queued, granted, storing, kept, notified, released bool
	token                                              uint64
	err                                                error

	listening bool
	removed   bool
	lost      bool // The program had lost the lock when it released it.
}

// submit replaces an unanswered operation, and keeps its place in the queue.
func (t *ticket) submit(op operation, o outage) {
	s := t.session
	t.operation, t.outage, s.used = op, o, true
	if t.place == nil {
		t.place = s.queue.PushBack(t)
	}
	s.wakeSender()
}

func (t *ticket) dequeue() {
	if t.place != nil {
		t.session.queue.Remove(t.place)
		t.place = nil
	}
}

// isHeld reports whether the program may have the lock although its operation is still unanswered,
// because an event has overtaken the result. Only the program may release such a ticket.
func (t *ticket) isHeld() bool {
	return t.granted && t.operation != opKeep && t.operation != opRelease
}

// until returns when the unanswered operation stops waiting for a server, or the zero time.
func (t *ticket) until() time.Time {
	if t.operation == opWithdraw {
		return t.outage.since.Add(unlockTimeout)
	}
	return t.request.until()
}

// release frees the lock or cancels the request.
func (t *ticket) release() {
	switch {
	case t.removed || t.operation == opRelease:
	case t.number == 0:
		t.remove()
	default:
		t.submit(opRelease, newOutage())
		t.updateListening()
	}
}

func (t *ticket) remove() {
	t.dequeue()
	delete(t.session.tickets, t.number)
	t.removed = true
	t.updateListening()
	signal(t.changed)
}

// fail ends a call that has not returned a lock. An earlier attempt may have been granted, even if
// the last one was refused, so the number is released.
func (t *ticket) fail(err error) {
	if t.err == nil {
		t.err = err
	}
	t.release()
	signal(t.changed)
}

func (t *ticket) handleResult(server *server, sent operation, r result) {
	if r.Error == errGone.Code {
		t.session.lease.lose(reply{Error: r.Error, Message: r.Message, Reason: r.Reason}.failure())
	}
	repeatsRelease := sent == opRelease && r.Error != "" && !t.session.lease.hasEnded()
	if sent != t.operation || repeatsRelease {
		return
	}
	t.dequeue()
	switch {
	case sent == opRelease:
		t.released = r.State == "released"
		t.remove()
	case r.State == "granted":
		t.handleGrant(r)
	case t.isHeld():
	case r.Error == errGone.Code:
		t.fail(errSessionEnded)
	case r.Error == "invalid" && (sent.hasValue() || sent == opWithdraw):
		t.fail(unknownRequest(server, r.Message)) // The client has checked the arguments.
	case r.Error != "":
		t.fail(&Error{r.Error, r.Message})
	case sent == opWithdraw && r.State == "released":
		t.err = ErrTimeout
		t.remove()
	case r.State == "waiting" && sent == opKeep:
		t.storing = true
		t.updateListening()
	case r.State == "waiting":
		t.queued = true
		t.updateListening()
	case r.State == "kept":
		t.kept = true
		t.updateListening()
	case r.State == "busy":
		t.err = ErrBusy
		t.remove()
	case r.State == "retry":
		t.err = errAskAgain
		t.remove()
	default:
		t.fail(unavailable("the server has reported the request as %q; try again", r.State))
	}
	signal(t.changed)
}

// handleGrant accepts results and events in any order, and any number of times.
func (t *ticket) handleGrant(r result) {
	if !t.granted {
		t.granted, t.token = true, r.Token
		signal(t.changed)
	}
	t.handleWanted(r)
}

func (t *ticket) handleWanted(r result) {
	if r.Wanted && t.wanted != nil && !t.notified {
		t.notified = true
		close(t.wanted)
	}
	t.updateListening()
}

func (t *ticket) updateListening() {
	expectsEvent := t.queued && !t.granted || t.storing && !t.kept || t.granted && t.wanted != nil && !t.notified
	switch listening := expectsEvent && !t.removed && t.operation != opRelease; {
	case listening && !t.listening:
		t.listening = true
		t.session.addListener()
	case !listening && t.listening:
		t.listening = false
		t.session.poll.listeners--
	}
}

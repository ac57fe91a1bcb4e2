package ringlock

import (
	"math"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// A requestKind says which call has made a request.
type requestKind int

const (
	kindLock requestKind = iota
	kindSemaphore
	kindCampaign
	kindOnce
	kindBarrier
)

const (
	maxNameBytes      = 255
	maxLockspaceBytes = 64
	maxMinimumHold    = 24 * time.Hour
	maxParties        = 4096
	maxValueBytes     = 256

	// Even the shortest wait allows this long for a first answer, which covers one silent server.
	firstAnswerTimeout = 1500 * time.Millisecond
)

// A request holds the arguments of one call.
type request struct {
	kind            requestKind
	name, lockspace string
	value           string
	shared, notify  bool
	slots, parties  int

	started time.Time
	wait    *time.Duration
	atLeast time.Duration
	maxHold *time.Duration
}

// An Option changes how a lock is requested.
type Option func(*request)

// Shared asks for a lock that other shared holders may have at the same time.
func Shared() Option {
	return func(r *request) { r.shared = true }
}

// Wait limits the time in the queue. The error is then ErrTimeout, or ErrBusy if the limit is zero.
func Wait(limit time.Duration) Option {
	return func(r *request) { r.wait = &limit }
}

// Notify asks for a signal on Lock.Wanted when another request has to wait for the lock.
func Notify() Option {
	return func(r *request) { r.notify = true }
}

// complete applies the options and checks the arguments, so that they cannot spoil a whole batch.
func (r *request) complete(lockspace string, options []Option) error {
	r.lockspace, r.started = lockspace, time.Now()
	for _, option := range options {
		option(r)
	}
	switch {
	case r.shared && r.kind != kindLock:
		return invalid("only Lock, TryLock and LockAll accept the option Shared")
	case r.kind == kindSemaphore && (r.slots < 1 || r.slots > math.MaxUint16):
		return invalid("a semaphore must have 1 to %d slots", math.MaxUint16)
	case r.atLeast < 0 || r.atLeast > maxMinimumHold:
		return invalid("the minimum hold must be between 0 and 24 hours")
	case r.maxHold != nil && r.kind == kindBarrier:
		return invalid("Barrier does not accept the option MaxHold")
	case r.maxHold != nil && *r.maxHold <= 0:
		return invalid("the maximum hold must be positive")
	case !utf8.ValidString(r.value):
		return invalid("the value must be UTF-8")
	case r.kind == kindBarrier && (r.parties < 1 || r.parties > maxParties):
		return invalid("a barrier must have 1 to %d parties", maxParties)
	case r.kind == kindBarrier && len(r.value) > maxValueBytes:
		return invalid("the value must have at most %d bytes", maxValueBytes)
	case r.kind == kindBarrier && r.isTry():
		return invalid("the wait at a barrier must be positive")
	case r.kind == kindCampaign:
		if err := checkText("value", r.value, maxLabelBytes); err != nil {
			return err
		}
	}
	if err := checkText("name", r.name, maxNameBytes); err != nil {
		return err
	}
	return checkText("lockspace", r.lockspace, maxLockspaceBytes)
}

func checkText(what, text string, maxBytes int) error {
	if text == "" || len(text) > maxBytes || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return invalid("the %s must be 1 to %d bytes of UTF-8 without control characters", what, maxBytes)
	}
	return nil
}

func (r *request) isTry() bool {
	return r.wait != nil && *r.wait <= 0
}

func (r *request) isLimited() bool {
	return r.wait != nil && *r.wait > 0
}

// until returns the end of the wait, or the zero time if it has none.
func (r *request) until() time.Time {
	if r.wait == nil {
		return time.Time{}
	}
	return r.started.Add(*r.wait)
}

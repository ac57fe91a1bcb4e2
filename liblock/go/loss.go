package ringlock

import "errors"

// A LossReason says why a lock was lost.
type LossReason string

// These are the reasons for a loss. A later version may add others.
const (
	// Revoked means that an administrator has revoked the lock.
	Revoked LossReason = "revoked"
	// Expired means that the cluster no longer has the lock.
	Expired LossReason = "expired"
	// Refused means that the servers did not accept the client's credentials until the deadline.
	Refused LossReason = "refused"
	// Unreachable means that no server renewed the lock in time.
	Unreachable LossReason = "unreachable"
	// Paused means that the program did not run, so it could not renew the lock.
	Paused LossReason = "paused"
	// MaxHoldReached means that the program has held the lock for as long as MaxHold allowed.
	MaxHoldReached LossReason = "max_hold"
)

// A Loss describes why a lock was lost. errors.Is matches it with ErrLost.
type Loss struct {
	Reason LossReason
	// Err is the last error of a renewal. It is nil if the reason is Paused or MaxHoldReached.
	Err error
}

func (l *Loss) Error() string {
	text := "ringlock: the lock may be lost (" + string(l.Reason) + ")"
	if l.Err != nil {
		text += ": " + l.Err.Error()
	}
	return text
}

// Is reports whether the target is ErrLost.
func (l *Loss) Is(target error) bool {
	return ErrLost.Is(target)
}

// Unwrap returns Err.
func (l *Loss) Unwrap() error {
	return l.Err
}

// lossAfter derives the reason from the last error, which is nil if no renewal has failed.
func lossAfter(err error) *Loss {
	response, _ := err.(*statusError)
	switch {
	case err == nil:
		return &Loss{Paused, nil}
	case err == errMaxHold:
		return &Loss{MaxHoldReached, nil}
	case response != nil && response.reason == string(Revoked):
		return &Loss{Revoked, err}
	case errors.Is(err, errGone):
		return &Loss{Expired, err}
	case refusesCaller(err):
		return &Loss{Refused, err}
	}
	return &Loss{Unreachable, err}
}

func refusesCaller(err error) bool {
	return errors.Is(err, errUnauthorized) || errors.Is(err, errDenied)
}

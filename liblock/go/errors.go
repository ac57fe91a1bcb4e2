package ringlock

import "fmt"

// An Error is a refusal or a failure. errors.Is compares the codes.
type Error struct {
	// Code is "lost", "closed", or an error code of the HTTP API such as "denied".
	Code    string
	Message string
}

// These are the errors that most programs handle.
var (
	ErrBusy        = &Error{"busy", "the lock is in use"}
	ErrTimeout     = &Error{"timeout", "the wait has timed out"}
	ErrUnavailable = &Error{"unavailable", "no server works"}
	ErrUnsupported = &Error{"unsupported", "the cluster does not support the request"}
	ErrBroken      = &Error{"broken", "a participant has left the barrier"}
	ErrClosed      = &Error{"closed", "the client is shut down; make a new one"}
	ErrLost        = &Error{"lost", "the lock was lost; another holder may have run at the same time"}
)

var (
	errDenied       = &Error{Code: "denied"}
	errNotFound     = &Error{Code: "not_found"}
	errUnauthorized = &Error{Code: "unauthorized"}
	errGone         = &Error{Code: "gone"}
	errLimit        = &Error{Code: "limit"}
)

func (e *Error) Error() string {
	return "ringlock: " + e.Message
}

// Is reports whether the target is an *Error with the same code.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}

func invalid(format string, values ...any) error {
	return &Error{"invalid", fmt.Sprintf(format, values...)}
}

// unknownRequest explains a refusal that a server of version 0.11.0 or later gives only at a wrong URL.
func unknownRequest(server *server, cause string) *Error {
	return &Error{ErrUnsupported.Code, fmt.Sprintf("%s does not know the request (%s); check the URL, or update lockd-web if it is older than version 0.11.0", server.url, cause)}
}

func unavailable(format string, values ...any) error {
	return &Error{ErrUnavailable.Code, fmt.Sprintf(format, values...)}
}

package ringlock

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// A longer response counts as a failure of the server. Only barriers have a higher limit.
const maxReplyBytes = 256 << 10

// reply has the fields of the responses that all requests share, and those of a leader.
type reply struct {
	Event   string `json:"event"`
	Token   uint64 `json:"token,string"`
	ValidMS int64  `json:"valid_ms"`
	Value   string `json:"value"`
	Error   string `json:"error"`
	Message string `json:"message"`
	Reason  string `json:"reason"`
}

// clockHeader tells the server that valid does the shortening.
const clockHeader, clockValue = "Ringlock-Clock", "shortened"

// valid leaves out a tenth, because a time daemon may slow the clocks and timers by that much.
func (r reply) valid() time.Duration {
	return time.Duration(r.ValidMS) * time.Millisecond / 10 * 9
}

var errForeignReply = errors.New("the response with status 200 did not come from the lock API; check the URL")

// An error with any other combination of code and status comes from a proxy or another program.
var statusOfCode = map[string]int{
	"invalid":            http.StatusBadRequest,
	"unauthorized":       http.StatusUnauthorized,
	"denied":             http.StatusForbidden,
	"not_found":          http.StatusNotFound,
	"method_not_allowed": http.StatusMethodNotAllowed,
	"busy":               http.StatusConflict,
	"timeout":            http.StatusConflict,
	"conflict":           http.StatusConflict,
	"broken":             http.StatusConflict,
	"gone":               http.StatusGone,
	"too_large":          http.StatusRequestEntityTooLarge,
	"unsupported":        http.StatusUnprocessableEntity,
	"limit":              http.StatusTooManyRequests,
	"unavailable":        http.StatusServiceUnavailable,
}

// A statusError is an unsuccessful response.
type statusError struct {
	status  int
	refusal *Error // This is nil unless the response came from the lock API.
	reason  string
}

func errorInBody(status int, body []byte) error {
	var r reply
	if json.Unmarshal(body, &r) != nil || statusOfCode[r.Error] != status || r.Message == "" {
		return &statusError{status: status}
	}
	return r.failure()
}

// failure converts a reply that has an error.
func (r reply) failure() error {
	if r.Error == errUnauthorized.Code {
		r.Message = fmt.Sprintf(`the token is wrong, missing or removed; check RINGLOCK_TOKEN or Config.Token. `+
			`"lockctl callers list" lists the callers, and "lockctl callers add NAME" prints a new token. The server says: %s`, r.Message)
	}
	return &statusError{statusOfCode[r.Error], &Error{r.Error, r.Message}, r.Reason}
}

func (e *statusError) Error() string {
	if e.refusal == nil {
		return fmt.Sprintf("the status %d did not come from the lock API; check the URL and the proxy", e.status)
	}
	return fmt.Sprintf("%s (status %d)", e.refusal.Message, e.status)
}

func (e *statusError) Is(target error) bool {
	return e.refusal != nil && e.refusal.Is(target)
}

// finalError returns the error for the program, or nil if another server or attempt might succeed.
func finalError(err error) error {
	if dependsOnServer(err) {
		return nil
	}
	return refusalIn(err)
}

// dependsOnServer reports whether a refusal counts only after the other servers have been asked,
// because they may have another list of callers or another version.
func dependsOnServer(err error) bool {
	return errors.Is(err, errUnauthorized) || errors.Is(err, ErrUnsupported)
}

// refusalIn returns nil unless the same server would refuse the request again.
func refusalIn(err error) error {
	switch err := err.(type) {
	case *Error:
		return err
	case *statusError:
		if err.refusal != nil && !err.Is(ErrUnavailable) && !err.Is(errLimit) && !err.Is(errGone) {
			return err.refusal
		}
	}
	return nil
}

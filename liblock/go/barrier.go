package ringlock

import "context"

// This is enough for 4,096 values of 256 bytes, even if JSON escapes every byte.
const maxBarrierBytes = 8 << 20

// A BarrierResult lists the participants that have passed a barrier together.
type BarrierResult struct {
	// Index is the position of this caller's value.
	Index int
	// Values has the same order for all participants.
	Values []string
}

// Barrier waits until the given number of parties have arrived, each with a value of up to 256
// bytes. Each call is a party of its own. The only option is Wait, after which the caller withdraws
// and the others go on waiting; if that comes too late, the caller passes with them. If the context
// ends or the session is lost instead, the others get ErrBroken. After ErrUnavailable, the arrival
// may or may not have been counted.
func (c *Client) Barrier(ctx context.Context, name string, parties int, value string, options ...Option) (result *BarrierResult, err error) {
	r := &request{kind: kindBarrier, name: name, parties: parties, value: value}
	if err := r.complete(c.config.Lockspace, options); err != nil {
		return nil, err
	}
	err = c.untilShutdown(ctx, func(ctx context.Context) (err error) {
		if c.standIn != nil {
			result, err = c.standIn.passBarrier(ctx, c, r)
		} else {
			result, err = c.arriveInSession(ctx, r)
		}
		return err
	})
	return result, err
}

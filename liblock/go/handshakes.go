package ringlock

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"
)

const (
	maxHandshakes = 8
	// A slow handshake goes on without its turn, so that a frozen server behind a proxy blocks nobody.
	maxHandshakeTurn = 250 * time.Millisecond
	// After a longer wait, the attempt would have too little time left to use its turn.
	maxHandshakeWait = minAttemptTimeout / 2
)

// A handshakeGate limits the TLS handshakes that all sessions of the process have under way with one
// address. When thousands fail over together, their handshakes would otherwise delay the renewals of
// the others, which would then reconnect too.
type handshakeGate chan struct{}

// This has one handshakeGate for each address to which the process has connected.
var handshakeGates sync.Map

func gateTo(address string) handshakeGate {
	gate, _ := handshakeGates.LoadOrStore(address, make(handshakeGate, maxHandshakes))
	return gate.(handshakeGate)
}

var errNoTurn = fmt.Errorf("too many clients in this process are connecting: %w", os.ErrDeadlineExceeded)

// enter waits for a turn, and returns the function that ends it.
func (g handshakeGate) enter(ctx context.Context) (leave func(), err error) {
	select {
	case g <- struct{}{}:
	case <-time.After(maxHandshakeWait):
		return nil, errNoTurn
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	turn := time.AfterFunc(maxHandshakeTurn, func() { <-g })
	return func() {
		if turn.Stop() {
			<-g
		}
	}, nil
}

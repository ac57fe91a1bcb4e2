//go:build !go1.20

package ringlock

import "context"

// A context has no cause before Go 1.20.
func newCancellableContext() (context.Context, func(cause error)) {
	ctx, cancel := context.WithCancel(context.Background())
	return ctx, func(error) { cancel() }
}

//go:build go1.20

package ringlock

import "context"

func newCancellableContext() (context.Context, func(cause error)) {
	return context.WithCancelCause(context.Background())
}

package ringlock

import (
	"context"
	"sync"
)

// A workload counts what Shutdown waits for: calls, locks and sessions.
type workload struct {
	closing, finished chan struct{}

	mu    sync.Mutex
	count int
}

// The client itself counts until the shutdown begins.
func newWorkload() *workload {
	return &workload{closing: make(chan struct{}), finished: make(chan struct{}), count: 1}
}

func (w *workload) isClosing() bool {
	select {
	case <-w.closing:
		return true
	default:
		return false
	}
}

// begin counts a new call, unless the shutdown has begun.
func (w *workload) begin() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isClosing() {
		return false
	}
	w.count++
	return true
}

// add counts work that follows from other work, which must still be counted.
func (w *workload) add() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count++
}

func (w *workload) done() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.count--; w.count == 0 {
		close(w.finished)
	}
}

func (w *workload) close() {
	w.mu.Lock()
	first := !w.isClosing()
	if first {
		close(w.closing)
	}
	w.mu.Unlock()
	if first {
		w.done()
	}
}

// Shutdown ends the client in good order. Calls that wait, and all later ones, fail with ErrClosed.
// Locks are renewed until they are unlocked. Shutdown returns once the program has unlocked them
// all and every request is withdrawn, so an exit then leaves nothing behind in the cluster. If the
// context ends first, it returns the context's error, and the shutdown continues.
func (c *Client) Shutdown(ctx context.Context) error {
	c.work.close()
	select {
	case <-c.work.finished:
		c.Close()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// untilShutdown runs a call outside a session, with a context that Shutdown also ends.
func (c *Client) untilShutdown(ctx context.Context, call func(context.Context) error) error {
	if !c.work.begin() {
		return ErrClosed
	}
	defer c.work.done()
	own, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-c.work.closing:
			cancel()
		case <-own.Done():
		}
	}()
	if err := call(own); err != context.Canceled || ctx.Err() != nil {
		return err
	}
	return ErrClosed
}

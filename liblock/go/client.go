// Package ringlock takes distributed locks through the HTTP API of lockd-web.
//
// A lock has no time to live. The client renews it in the background, and cancels the lock's
// context as soon as it can no longer be sure that the lock is held.
package ringlock

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// A Client takes locks. It is safe for concurrent use, and a program normally needs only one.
type Client struct {
	config  Config
	servers *serverList
	events  *reporter
	work    *workload
	token   atomic.Pointer[string]
	standIn *StandIn // If this is set, it replaces the servers.

	mu      sync.Mutex
	session *session
}

// New returns a client. It does not connect yet.
func New(config Config) (*Client, error) {
	allowHTTP2 := config.TLS == nil
	if err := config.readEnvironment(); err != nil {
		return nil, err
	}
	if err := config.complete(); err != nil {
		return nil, err
	}
	events := &reporter{hook: config.OnEvent}
	servers, err := newServerList(config, allowHTTP2, events)
	if err != nil {
		return nil, err
	}
	c := &Client{config: config, servers: servers, events: events, work: newWorkload()}
	if err := c.SetToken(config.Token); err != nil {
		return nil, err
	}
	return c, nil
}

// SetToken replaces the token for all further requests, including the renewals of held locks. The
// new token must belong to the same caller.
func (c *Client) SetToken(token string) error {
	if token = trim(token); !isHeaderWord(token) {
		return invalid("the token must be ASCII without spaces")
	}
	c.token.Store(&token)
	return nil
}

// Close closes the idle connections, and the session if it is unused. It does not release locks:
// they are renewed until they are unlocked. The client remains usable. See also Shutdown.
func (c *Client) Close() {
	c.mu.Lock()
	s := c.session
	c.mu.Unlock()
	if s != nil {
		s.closeIfUnused()
	}
	for _, server := range c.servers.list() {
		server.transport.CloseIdleConnections()
	}
}

// Lock waits for a lock. The context limits the wait, and has no effect on a granted lock.
// Locks are not reentrant.
func (c *Client) Lock(ctx context.Context, name string, options ...Option) (*Lock, error) {
	return c.acquire(ctx, &request{kind: kindLock, name: name}, options)
}

// TryLock is like Lock, but returns ErrBusy instead of waiting.
func (c *Client) TryLock(ctx context.Context, name string, options ...Option) (*Lock, error) {
	return c.Lock(ctx, name, append([]Option{Wait(0)}, options...)...)
}

// Semaphore waits for one of a semaphore's slots.
func (c *Client) Semaphore(ctx context.Context, name string, slots int, options ...Option) (*Lock, error) {
	return c.acquire(ctx, &request{kind: kindSemaphore, name: name, slots: slots}, options)
}

// LockOnce takes the lock of a scheduled job. It returns nil without an error if the job is to be
// skipped, because it is running elsewhere or was started less than atLeast ago. The range of
// atLeast is 0, which sets no minimum hold, to 24 hours.
func (c *Client) LockOnce(ctx context.Context, name string, atLeast time.Duration) (*Lock, error) {
	return c.lockOnce(ctx, name, atLeast)
}

// LockOnceAtMost is like LockOnce with the maximum hold atMost, which MaxHold describes.
func (c *Client) LockOnceAtMost(ctx context.Context, name string, atLeast, atMost time.Duration) (*Lock, error) {
	return c.lockOnce(ctx, name, atLeast, MaxHold(atMost))
}

func (c *Client) lockOnce(ctx context.Context, name string, atLeast time.Duration, options ...Option) (*Lock, error) {
	lock, err := c.acquire(ctx, &request{kind: kindOnce, name: name, atLeast: atLeast}, options)
	if errors.Is(err, ErrBusy) {
		return nil, nil
	}
	return lock, err
}

// Once runs the job under the lock that LockOnce takes, and reports whether it ran. The job's
// context ends with ctx, or when the lock is lost. The lock ends when the job returns, so the job
// must wait for the goroutines that it starts.
func (c *Client) Once(ctx context.Context, name string, atLeast time.Duration, job func(context.Context, *Lock) error) (ran bool, err error) {
	return c.once(ctx, name, atLeast, job)
}

// OnceAtMost is like Once with the maximum hold atMost, which MaxHold describes.
func (c *Client) OnceAtMost(ctx context.Context, name string, atLeast, atMost time.Duration, job func(context.Context, *Lock) error) (ran bool, err error) {
	return c.once(ctx, name, atLeast, job, MaxHold(atMost))
}

func (c *Client) once(ctx context.Context, name string, atLeast time.Duration, job func(context.Context, *Lock) error, options ...Option) (ran bool, err error) {
	lock, err := c.lockOnce(ctx, name, atLeast, options...)
	if lock == nil {
		return false, err
	}
	defer func() {
		if lost := lock.Unlock(); err == nil {
			err = lost
		}
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(lock.ctx, cancel)()
	return true, job(ctx, lock)
}

func (c *Client) acquire(ctx context.Context, r *request, options []Option) (*Lock, error) {
	if err := r.complete(c.config.Lockspace, options); err != nil {
		return nil, err
	}
	lock, err := c.take(ctx, r)
	if err == nil {
		lock.limitHold(now(), r)
	}
	return lock, err
}

// take waits for the lock of a complete request, but does not start its maximum hold.
func (c *Client) take(ctx context.Context, r *request) (lock *Lock, err error) {
	if c.standIn == nil {
		return c.acquireInSession(ctx, r)
	}
	err = c.untilShutdown(ctx, func(ctx context.Context) (err error) {
		lock, err = c.standIn.take(ctx, c, r)
		return err
	})
	return lock, err
}

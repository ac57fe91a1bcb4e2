package ringlock

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

const probeInterval = time.Second

type request struct {
	path string
	wait *time.Duration
	// If this is not nil, it is set when a failed attempt may have left a granted lock behind.
	abandoned *bool

	ID        string `json:"id"`
	Name      string `json:"name"`
	Lockspace string `json:"lockspace"`
	Mode      string `json:"mode,omitempty"`
	Value     string `json:"value,omitempty"`
	Slots     int    `json:"slots,omitempty"`
	WaitMS    *int64 `json:"wait_ms,omitempty"`
}

// An Option changes how a lock is requested.
type Option func(*request)

// Shared asks for a lock that other shared holders may have at the same time.
func Shared() Option {
	return func(r *request) { r.Mode = "shared" }
}

// Wait limits the time in the queue. The error is then ErrTimeout, or ErrBusy if the limit is zero.
func Wait(limit time.Duration) Option {
	return func(r *request) { r.wait = &limit }
}

// Lock waits for a lock. The context limits the wait, and has no effect on a granted lock.
// Locks are not reentrant.
func (c *Client) Lock(ctx context.Context, name string, options ...Option) (*Lock, error) {
	return c.acquire(ctx, request{path: "/v1/locks", Name: name}, options)
}

// TryLock is like Lock, but returns ErrBusy instead of waiting.
func (c *Client) TryLock(ctx context.Context, name string, options ...Option) (*Lock, error) {
	return c.Lock(ctx, name, append([]Option{Wait(0)}, options...)...)
}

// Semaphore waits for one of a semaphore's slots.
func (c *Client) Semaphore(ctx context.Context, name string, slots int, options ...Option) (*Lock, error) {
	return c.acquire(ctx, request{path: "/v1/semaphores", Name: name, Slots: slots}, options)
}

// Once runs the job unless it is running elsewhere, or was started less than atLeast ago. It reports
// whether the job ran. The job's context ends with ctx, or when the lock is lost. The lock ends
// when the job returns, so the job must wait for the goroutines that it starts.
func (c *Client) Once(ctx context.Context, name string, atLeast time.Duration, job func(context.Context, *Lock) error) (ran bool, err error) {
	abandoned := false
	lock, err := c.acquire(ctx, request{path: "/v1/once", Name: name, abandoned: &abandoned}, nil)
	if errors.Is(err, ErrBusy) && abandoned {
		return false, &Error{ErrUnavailable.Code, "the job may not have run: its lock is taken, possibly by an earlier attempt whose response was lost"}
	} else if errors.Is(err, ErrBusy) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer func() {
		if lost := lock.Unlock(); err == nil {
			err = lost
		}
	}()
	if err := lock.keep(atLeast); err != nil {
		return false, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		<-lock.ctx.Done()
		cancel()
	}()
	return true, job(ctx, lock)
}

func (c *Client) acquire(ctx context.Context, r request, options []Option) (lock *Lock, err error) {
	for _, option := range options {
		option(&r)
	}
	r.Lockspace = c.config.Lockspace
	// encoding/json would silently replace such bytes.
	if !utf8.ValidString(r.Name) || !utf8.ValidString(r.Lockspace) || !utf8.ValidString(r.Value) {
		return nil, invalid("names and values must be UTF-8")
	}
	var until time.Time
	if r.wait != nil {
		until = time.Now().Add(*r.wait)
	}
	err = c.withFailover(ctx, until, func(server string, alive *atomic.Bool) error {
		if r.wait != nil {
			r.WaitMS = new(int64)
			if *r.wait > 0 {
				*r.WaitMS = int64(math.Max(1, math.Ceil(time.Until(until).Seconds()*1000)))
			}
		}
		lock, err = c.attempt(ctx, server, r, alive)
		return err
	})
	return lock, err
}

func (c *Client) attempt(ctx context.Context, server string, r request, alive *atomic.Bool) (*Lock, error) {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, err
	}
	r.ID = hex.EncodeToString(id[:])
	lock := newLock(c, server+"/v1/holds/"+r.ID)
	var connected atomic.Bool
	if r.abandoned != nil {
		lock.stream = httptrace.WithClientTrace(lock.stream, &httptrace.ClientTrace{
			GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
		})
	}
	granted := make(chan error, 1)
	go lock.follow(server+r.path, r, granted)

	err := lock.awaitGrant(ctx, granted, alive)
	if err == nil {
		lock.startTimers()
		return lock, nil
	}
	lock.hangUp()
	// The grant may be on its way. Without a release it would block others for a lease.
	if ctx.Err() != nil {
		go lock.release()
	} else if !isRefusal(err) {
		released := lock.release()
		if !released && connected.Load() && !errors.Is(err, ErrUnavailable) {
			*r.abandoned = true
		}
	}
	return nil, err
}

// follow sends the request, reports its outcome, and reads the stream until it ends.
func (l *Lock) follow(url string, r request, granted chan<- error) {
	defer l.hangUp()
	defer l.cancel()
	sent := now()
	body, err := l.client.open(l.stream, http.MethodPost, url, r)
	if err != nil {
		granted <- err
		return
	}
	defer body.Close()
	lines := bufio.NewScanner(body)
	lines.Buffer(make([]byte, 256), maxReplyBytes)
	var grant reply
	if !lines.Scan() || json.Unmarshal(lines.Bytes(), &grant) != nil || grant.Event != "granted" {
		granted <- errors.New("the response has no grant")
		return
	}
	l.token = grant.Token
	granted <- l.setFirstDeadline(sent, grant)
	for lines.Scan() {
		// The server ends the stream after a loss, so the events themselves do not matter.
	}
}

// setFirstDeadline asks again if the wait has used up most of the time that came with the grant.
func (l *Lock) setFirstDeadline(sent instant, grant reply) (err error) {
	if time.Since(sent.monotonic) > grant.valid()/4 {
		sent = now()
		if grant, err = l.askServer(l.stream, requestTimeout); err != nil {
			return err
		}
	}
	if l.deadline = sent.add(grant.valid()); l.deadline.left() <= 0 {
		return errors.New("the grant arrived after its deadline")
	}
	return nil
}

// awaitGrant gives up if the server twice fails to confirm that the request is waiting.
func (l *Lock) awaitGrant(ctx context.Context, granted <-chan error, alive *atomic.Bool) error {
	probing, stop := context.WithCancel(ctx)
	defer stop()
	defer time.AfterFunc(probeInterval, func() {
		defer stop()
		for answers, failures := 0, 0; failures < 2; {
			if _, err := l.askServer(probing, probeInterval); err != nil {
				failures++
				continue
			}
			// A server without a majority also lets a request wait, but for less than three seconds.
			answers, failures = answers+1, 0
			alive.Store(answers > 3)
			sleep(probing, probeInterval)
		}
	}).Stop()
	select {
	case err := <-granted:
		return err
	case <-probing.Done():
		return errors.New("the server does not answer")
	}
}

func (r reply) valid() time.Duration {
	return time.Duration(r.ValidMS) * time.Millisecond
}

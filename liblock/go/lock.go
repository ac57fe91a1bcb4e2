package ringlock

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

const (
	minRenewalInterval = 20 * time.Millisecond
	releaseTimeout     = time.Second

	// Timers stop during suspend, so the deadline is checked at least this often.
	checkInterval = 250 * time.Millisecond
)

// A Lock is a granted lock, semaphore slot or leadership. It is safe for concurrent use.
type Lock struct {
	client *Client
	url    string
	token  uint64

	ctx    context.Context
	cancel context.CancelFunc

	// The server keeps the lock while the stream is open, also after the deadline has passed.
	stream context.Context
	hangUp context.CancelFunc

	mu       sync.Mutex
	deadline instant
	check    *time.Timer
	renewal  *time.Timer

	unlock sync.Once
	result error
}

func newLock(client *Client, url string) *Lock {
	l := &Lock{client: client, url: url}
	l.stream, l.hangUp = context.WithCancel(context.Background())
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Token returns the fencing token. A later conflicting holder has a higher one.
func (l *Lock) Token() uint64 {
	return l.token
}

// Context returns a context that is cancelled when the lock may be lost, or is unlocked.
func (l *Lock) Context() context.Context {
	l.ValidFor()
	return l.ctx
}

// ValidFor returns how long the lock is certainly still held. Once it is zero, it stays zero.
func (l *Lock) ValidFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.left()
}

// Unlock releases the lock, and must also be called after a loss. It returns ErrLost unless the
// lock is known to have been held until now. Further calls return the same result.
//
// If the server cannot be reached, the cluster frees the lock after its deadline.
func (l *Lock) Unlock() error {
	l.unlock.Do(func() {
		l.mu.Lock()
		valid := l.left() > 0
		l.cancel()
		l.check.Stop()
		l.renewal.Stop()
		l.mu.Unlock()
		if l.release() {
			sleep(l.stream, releaseTimeout) // A stream that ends by itself leaves a reusable connection.
		} else if !valid {
			l.result = ErrLost
		}
		l.hangUp()
	})
	return l.result
}

// left needs the mutex.
func (l *Lock) left() time.Duration {
	if left := l.deadline.left(); left > 0 && l.ctx.Err() == nil {
		return left
	}
	l.cancel()
	return 0
}

func (l *Lock) startTimers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := l.left()
	l.check = time.AfterFunc(shorter(left, checkInterval), l.checkDeadline)
	l.renewal = time.AfterFunc(left/3, l.renew)
}

func (l *Lock) checkDeadline() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if left := l.left(); left > 0 {
		l.check.Reset(shorter(left, checkInterval))
	}
}

func (l *Lock) renew() {
	sent := now()
	r, err := l.askServer(l.ctx, l.ValidFor())
	l.mu.Lock()
	defer l.mu.Unlock()
	if errors.Is(err, errGone) {
		l.cancel()
	}
	left := l.left()
	if left == 0 {
		return
	}
	if next := sent.add(r.valid()); err == nil && next.left() > left {
		l.deadline = next
	}
	l.renewal.Reset(l.left()/3 + minRenewalInterval)
}

func (l *Lock) askServer(ctx context.Context, timeout time.Duration) (reply, error) {
	return l.client.call(ctx, timeout, http.MethodPost, l.url+"/renew", nil)
}

// keep sets a minimum hold. It repeats the request for as long as the lock is valid.
func (l *Lock) keep(atLeast time.Duration) error {
	fields := map[string]int64{"at_least_ms": atLeast.Milliseconds()}
	for l.ValidFor() > 0 {
		_, err := l.client.call(l.ctx, requestTimeout, http.MethodPost, l.url+"/keep", fields)
		if isRefusal(err) || err == nil && l.ValidFor() > 0 {
			return err
		}
		sleep(l.ctx, retryInterval)
	}
	return ErrLost
}

// release reports whether the server confirms that the lock was held until now. It tries twice,
// because the server may have closed an idle connection.
func (l *Lock) release() bool {
	for try := 0; try < 2; try++ {
		if r, err := l.client.call(context.Background(), releaseTimeout, http.MethodDelete, l.url, nil); err == nil {
			return r.WasHeld
		}
	}
	return false
}

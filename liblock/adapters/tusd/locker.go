// Package tusdlocker lets several tusd servers share their uploads, by locking them with Ringlock.
package tusdlocker

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"time"

	"github.com/tus/tusd/v2/pkg/handler"

	"ringlock"
)

const (
	maxNameBytes = 255

	// tusd cannot interrupt a request's body until it has begun to read it, and it acts only on the
	// first call of requestUnlock. A new holder therefore gets this long before it is asked to leave.
	startAllowance = 250 * time.Millisecond
)

// A Locker implements handler.Locker. It is safe for concurrent use.
type Locker struct {
	client *ringlock.Client
}

// New returns a locker. All servers that share a store must use the same lockspace.
func New(client *ringlock.Client) *Locker {
	return &Locker{client}
}

// UseIn makes this the composer's locker.
func (l *Locker) UseIn(composer *handler.StoreComposer) {
	composer.UseLocker(l)
}

// NewLock returns the lock of an upload, without taking it.
func (l *Locker) NewLock(id string) (handler.Lock, error) {
	return &uploadLock{client: l.client, name: lockName(id)}, nil
}

// lockName accepts any id, because ids come from URLs and some stores make very long ones.
func lockName(id string) string {
	if name := "tusd/" + url.PathEscape(id); len(name) <= maxNameBytes {
		return name
	}
	return fmt.Sprintf("tusd/sha256/%x", sha256.Sum256([]byte(id)))
}

type uploadLock struct {
	client *ringlock.Client
	name   string

	held      *ringlock.Lock
	unlocking context.CancelFunc
}

// Lock waits for the upload. It calls requestUnlock at most once, when another request wants the
// upload or the lock may be lost.
func (u *uploadLock) Lock(ctx context.Context, requestUnlock func()) error {
	held, err := u.client.Lock(ctx, u.name, ringlock.Notify())
	if err != nil {
		if ctx.Err() != nil {
			return handler.ErrLockTimeout
		}
		return err
	}
	inUse, unlocking := context.WithCancel(context.Background())
	u.held, u.unlocking = held, unlocking
	go func() {
		awaitRivalOrLoss(held)
		if inUse.Err() == nil {
			requestUnlock()
		}
	}()
	return nil
}

func awaitRivalOrLoss(held *ringlock.Lock) {
	select {
	case <-time.After(startAllowance):
	case <-held.Context().Done():
	}
	select {
	case <-held.Wanted():
	case <-held.Context().Done():
	}
}

// Unlock returns ringlock.ErrLost if the lock may not have lasted.
func (u *uploadLock) Unlock() error {
	if u.held == nil {
		return nil
	}
	u.unlocking()
	return u.held.Unlock()
}

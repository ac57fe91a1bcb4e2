package ringlock

import (
	"sync"
	"time"
)

const (
	suspendCheckInterval = 250 * time.Millisecond
	suspendTolerance     = 5 * time.Millisecond
)

// Timers stop while the machine is suspended. A suspendWatcher notices when the two clocks move
// apart, and then checks all leases. One serves the whole process, and runs only while it has leases.
type suspendWatcher struct {
	mu        sync.Mutex
	leases    map[*lease]struct{}
	timer     *time.Timer
	reference instant
}

var suspends = suspendWatcher{leases: map[*lease]struct{}{}}

func (w *suspendWatcher) watch(l *lease) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leases[l] = struct{}{}
	if w.timer == nil {
		w.reference = now()
		w.timer = time.AfterFunc(suspendCheckInterval, func() {
			for _, l := range w.tick() {
				l.check()
			}
		})
	}
}

func (w *suspendWatcher) forget(l *lease) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.leases, l)
}

// tick returns the leases whose timers may be late.
func (w *suspendWatcher) tick() (late []*lease) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.leases) == 0 {
		w.timer = nil
		return nil
	}
	w.timer.Reset(suspendCheckInterval)
	present := now()
	gap := present.withSuspend - w.reference.withSuspend - present.monotonic.Sub(w.reference.monotonic)
	if gap.Abs() > suspendTolerance {
		w.reference = present
		for l := range w.leases {
			late = append(late, l)
		}
	}
	return late
}

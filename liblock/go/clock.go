package ringlock

import (
	"context"
	"time"
)

// An instant is a reading of two clocks, because Go's monotonic clock stops during suspend.
type instant struct {
	monotonic   time.Time
	withSuspend time.Duration
}

func now() instant {
	return instant{time.Now(), clockWithSuspend()}
}

func (i instant) add(duration time.Duration) instant {
	return instant{i.monotonic.Add(duration), i.withSuspend + duration}
}

// left returns the time until the instant, by the clock that leaves less.
func (i instant) left() time.Duration {
	return min(time.Until(i.monotonic), i.withSuspend-clockWithSuspend())
}

// wholeMilliseconds rounds up a duration that is not negative.
func wholeMilliseconds(duration time.Duration) int64 {
	if duration == 0 {
		return 0
	}
	return (duration - 1).Milliseconds() + 1
}

// hasPassed treats the zero time as never.
func hasPassed(limit time.Time) bool {
	return !limit.IsZero() && time.Until(limit) <= 0
}

// sleep reports whether the time passed before the context ended.
func sleep(ctx context.Context, duration time.Duration) bool {
	return !await(ctx.Done(), duration)
}

// await reports whether the signal came before the time-out.
func await(signal <-chan struct{}, timeout time.Duration) bool {
	select {
	case <-signal:
		return true
	case <-time.After(timeout):
		return false
	}
}

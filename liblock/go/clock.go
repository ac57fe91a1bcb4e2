package ringlock

import "time"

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
	return shorter(time.Until(i.monotonic), i.withSuspend-clockWithSuspend())
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

package ringlock

import (
	"fmt"
	"os"
	"testing"
	"time"
)

func TestEitherClockEndsADeadline(t *testing.T) {
	future, past := now().add(time.Hour), now().add(-time.Hour)
	for _, deadline := range []instant{{future.monotonic, past.withSuspend}, {past.monotonic, future.withSuspend}} {
		if left := deadline.left(); left > 0 {
			t.Errorf("%v is left of a deadline that has passed", left)
		}
	}
}

// The conformance suite runs this in a time namespace, as if the machine had been suspended for a day.
func TestTheSecondClockIsTheUptime(t *testing.T) {
	before := clockWithSuspend().Seconds()
	text, err := os.ReadFile("/proc/uptime")
	if err != nil {
		t.Fatal(err)
	}
	var uptime float64
	if _, err := fmt.Sscan(string(text), &uptime); err != nil {
		t.Fatal(err)
	}
	if after := clockWithSuspend().Seconds(); uptime < before-1 || uptime > after+1 {
		t.Errorf("the uptime %v is not between %v and %v", uptime, before, after)
	}
}

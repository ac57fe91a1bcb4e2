//go:build !linux

package ringlock

import "time"

func clockWithSuspend() time.Duration {
	return time.Duration(time.Now().UnixNano())
}

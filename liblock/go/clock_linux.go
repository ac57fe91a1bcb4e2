package ringlock

import (
	"syscall"
	"time"
	"unsafe"
)

func clockWithSuspend() time.Duration {
	const clockBoottime = 7
	var reading syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&reading)), 0)
	if errno != 0 {
		return time.Duration(time.Now().UnixNano())
	}
	return time.Duration(reading.Nano())
}

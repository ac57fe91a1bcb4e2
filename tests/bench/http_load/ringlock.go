package main

import (
	"context"

	"ringlock"
)

func connect(url string) (locker, func() bool) {
	client := must(ringlock.New(ringlock.Config{Servers: []string{url}}))
	var lock *ringlock.Lock
	return func(name string) func() error {
		lock = must(client.Lock(context.Background(), name))
		return lock.Unlock
	}, func() bool { return lock.ValidFor() > 0 }
}

// This program knows only RINGLOCK_URL and RINGLOCK_TOKEN. It holds a lock until SIGTERM, and fails
// if the lock may have been lost at any time.
package main

import (
	"context"
	"fmt"
	"log"
	"os/signal"
	"syscall"

	"ringlock"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := ringlock.New(ringlock.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	lock, err := client.Lock(ctx, "report")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("granted", lock.Token())
	select {
	case <-ctx.Done():
	case <-lock.Context().Done():
		log.Fatal("the lock may be lost")
	}
	if err := lock.Unlock(); err != nil {
		log.Fatal(err)
	}
	fmt.Println("held throughout")
}

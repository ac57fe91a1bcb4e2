// This program writes a report under a lock. It needs RINGLOCK_URL and RINGLOCK_TOKEN.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"ringlock"
)

func main() {
	if err := writeReport(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func writeReport(ctx context.Context) error {
	client, err := ringlock.New(ringlock.Config{})
	if err != nil {
		return err
	}
	defer client.Close()
	lock, err := client.Lock(ctx, "report")
	if err != nil {
		return err
	}
	defer lock.Unlock()

	select {
	case <-time.After(100 * time.Millisecond): // The work goes here.
		fmt.Println("wrote the report with token", lock.Token())
		return nil
	case <-lock.Context().Done():
		return ringlock.ErrLost
	}
}

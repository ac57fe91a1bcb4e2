package main

import (
	"context"

	"ringlock"
)

func connect(url string) cycle {
	client := must(ringlock.New(ringlock.Config{Servers: []string{url}, TLS: tlsConfig()}))
	return func(name string) {
		must(0, must(client.Lock(context.Background(), name)).Unlock())
	}
}

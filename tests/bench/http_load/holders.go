// This program runs clients with default settings that hold one lock each. It is built with common.go.
//
//	holders CLIENTS URL...
//
// Each client has all URLs, and the clients begin with different ones. For each line of input, the program prints
// how many locks have been lost, and the shortest time that any of the others has left.
package main

import (
	"bufio"
	"context"
	"fmt"
	"math"
	"os"
	"strconv"
	"sync"

	"ringlock"
)

const startersAtOnce = 8

func acquire(count int, urls []string) []*ringlock.Lock {
	locks := make([]*ringlock.Lock, count)
	twice := append(append([]string{}, urls...), urls...)
	config := tlsConfig()
	var group sync.WaitGroup
	for first := range startersAtOnce {
		group.Add(1)
		go func(first int) {
			defer group.Done()
			for i := first; i < count; i += startersAtOnce {
				client := must(ringlock.New(ringlock.Config{Servers: twice[i%len(urls):][:len(urls)], TLS: config}))
				locks[i] = must(client.Lock(context.Background(), fmt.Sprintf("%d-%d", os.Getpid(), i)))
			}
		}(first)
	}
	group.Wait()
	return locks
}

func main() {
	locks := acquire(must(strconv.Atoi(os.Args[1])), os.Args[2:])
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		lost, margin := 0, math.Inf(1)
		for _, lock := range locks {
			if left := lock.ValidFor(); left > 0 && lock.Context().Err() == nil {
				margin = math.Min(margin, left.Seconds())
			} else {
				lost++
			}
		}
		fmt.Printf("lost=%d margin_seconds=%f\n", lost, margin)
	}
}

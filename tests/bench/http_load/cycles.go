// This program measures lock cycles. It is built together with ringlock.go or etcd.go.
//
//	load known|fresh|hold CLIENTS SECONDS ADDRESS...
//
// With "hold", each client keeps one lock until standard input ends.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"sort"
	"strconv"
	"sync"
	"time"
)

type locker func(name string) (unlock func() error)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func cycles(clients []locker, fresh bool, length time.Duration) (all []time.Duration) {
	var group sync.WaitGroup
	var mutex sync.Mutex
	end := time.Now().Add(length)
	for i, lock := range clients {
		group.Add(1)
		go func(prefix string, lock locker) {
			defer group.Done()
			for start := time.Now(); start.Before(end); start = time.Now() {
				name := prefix
				if fresh {
					name += strconv.FormatInt(start.UnixNano(), 36)
				}
				must(0, lock(name)())
				mutex.Lock()
				all = append(all, time.Since(start))
				mutex.Unlock()
			}
		}(fmt.Sprintf("%d-%d-", os.Getpid(), i), lock)
	}
	group.Wait()
	return all
}

func hold(clients []locker) {
	const atOnce = 50
	for first := 0; first < len(clients); first += atOnce {
		var group sync.WaitGroup
		for i := first; i < first+atOnce && i < len(clients); i++ {
			group.Add(1)
			go func(i int) {
				defer group.Done()
				clients[i](fmt.Sprintf("%d-%d", os.Getpid(), i))
			}(i)
		}
		group.Wait()
		time.Sleep(100 * time.Millisecond) // This spreads the renewals.
	}
	fmt.Println("held")
	must(io.ReadAll(os.Stdin))
}

func main() {
	addresses := os.Args[4:]
	clients := make([]locker, must(strconv.Atoi(os.Args[2])))
	valid := make([]func() bool, len(clients))
	for i := range clients {
		clients[i], valid[i] = connect(addresses[i%len(addresses)])
	}
	if os.Args[1] == "hold" {
		hold(clients)
		lost := 0
		for _, isValid := range valid {
			if !isValid() {
				lost++
			}
		}
		fmt.Println(lost)
		return
	}
	cycles(clients, os.Args[1] == "fresh", 500*time.Millisecond)
	start := time.Now()
	times := cycles(clients, os.Args[1] == "fresh", must(time.ParseDuration(os.Args[3]+"s")))
	rate := float64(len(times)) / time.Since(start).Seconds()
	sort.Slice(times, func(a, b int) bool { return times[a] < times[b] })
	fmt.Printf("cycles_per_second=%f cycle_p50_us=%d\n", rate, times[len(times)/2].Microseconds())
}

// This program measures lock cycles with new names. It is built with common.go, and ringlock.go or etcd.go.
//
//	cycles GOROUTINES CLIENTS SECONDS URL...
package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"
)

// A cycle acquires and releases one lock.
type cycle func(name string)

// measure runs each cycle repeatedly in its own goroutine, and returns the duration of every run.
func measure(cycles []cycle, length time.Duration) (all []time.Duration) {
	var group sync.WaitGroup
	var mutex sync.Mutex
	end := time.Now().Add(length)
	for i, run := range cycles {
		group.Add(1)
		go func(prefix string, run cycle) {
			defer group.Done()
			for start := time.Now(); start.Before(end); start = time.Now() {
				run(prefix + strconv.FormatInt(start.UnixNano(), 36))
				mutex.Lock()
				all = append(all, time.Since(start))
				mutex.Unlock()
			}
		}(fmt.Sprintf("%d-%d-", os.Getpid(), i), run)
	}
	group.Wait()
	return all
}

func main() {
	cycles := make([]cycle, must(strconv.Atoi(os.Args[1])))
	clients, urls := must(strconv.Atoi(os.Args[2])), os.Args[4:]
	for i := range cycles {
		if i < clients {
			cycles[i] = connect(urls[i%len(urls)])
		} else {
			cycles[i] = cycles[i%clients]
		}
	}
	measure(cycles, 500*time.Millisecond)
	start := time.Now()
	times := measure(cycles, must(time.ParseDuration(os.Args[3]+"s")))
	rate := float64(len(times)) / time.Since(start).Seconds()
	slices.Sort(times)
	fmt.Printf("cycles_per_second=%f cycle_p50_us=%d\n", rate, times[len(times)/2].Microseconds())
}

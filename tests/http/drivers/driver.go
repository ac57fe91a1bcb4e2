// This program drives the Go client. tests/http/client_drivers.py describes the commands.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringlock"
)

var (
	client *ringlock.Client
	lock   *ringlock.Lock
	many   []*ringlock.Lock

	events sync.Map
	begun  []chan error
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func milliseconds(word string) time.Duration {
	return time.Duration(must(strconv.Atoi(word))) * time.Millisecond
}

func describe(leader *ringlock.Leader) string {
	if leader == nil {
		return "none"
	}
	return fmt.Sprint(leader.Token, " ", leader.Value)
}

func waitOptions(wait string) []ringlock.Option {
	if wait == "forever" || wait == "-" {
		return nil
	}
	return []ringlock.Option{ringlock.Wait(milliseconds(wait))}
}

// countMany runs the function concurrently for each index of many, and counts the successes.
func countMany(succeeds func(i int) bool) int32 {
	var group sync.WaitGroup
	var count atomic.Int32
	for i := range many {
		group.Add(1)
		go func(i int) {
			defer group.Done()
			if succeeds(i) {
				count.Add(1)
			}
		}(i)
	}
	group.Wait()
	return count.Load()
}

func take(ctx context.Context, kind, name, wait, argument string) (*ringlock.Lock, error) {
	options := waitOptions(wait)
	switch {
	case kind == "notify":
		return client.Lock(ctx, name, append(options, ringlock.Notify())...)
	case kind == "once":
		return client.LockOnce(ctx, name, milliseconds(argument))
	case kind == "shared":
		return client.Lock(ctx, name, append(options, ringlock.Shared())...)
	case kind == "semaphore":
		return client.Semaphore(ctx, name, must(strconv.Atoi(argument)), options...)
	case kind == "leader":
		return client.Campaign(ctx, name, argument, options...)
	case wait == "0":
		return client.TryLock(ctx, name)
	}
	return client.Lock(ctx, name, options...)
}

func begin(kind, name string) (err error) {
	switch ctx := context.Background(); kind {
	case "watch":
		err = client.WatchLeader(ctx, name, func(*ringlock.Leader) {})
	case "once":
		_, err = client.LockOnce(ctx, name, time.Hour)
	case "barrier":
		_, err = client.Barrier(ctx, name, 100, "")
	default:
		_, err = take(ctx, kind, name, "forever", "me")
	}
	return err
}

func remember(taken *ringlock.Lock, err error) (any, error) {
	if taken == nil {
		return "skipped", err
	}
	lock = taken
	return lock.Token(), nil
}

func run(w []string) (result any, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	switch w[0] {
	case "connect":
		config := ringlock.Config{Servers: strings.Split(w[1], ","), Token: w[2], Lockspace: w[3]}
		if w[2] == "certificate" {
			pair := must(tls.LoadX509KeyPair(w[4]+"/client.pem", w[4]+"/client.key"))
			config.Token, config.TLS = "", &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
			config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(w[4] + "/ca.pem")))
		}
		config.Streams, config.Label = os.Getenv("DRIVER_STREAMS") == "1", os.Getenv("DRIVER_LABEL")
		if lease := os.Getenv("DRIVER_LEASE_MS"); lease != "" {
			config.Lease = milliseconds(lease)
		}
		config.OnEvent = func(event ringlock.Event) {
			if _, known := events.LoadOrStore(string(event.Kind), true); !known {
				panic("the hook fails on purpose")
			}
		}
		client, err = ringlock.New(config)
	case "why":
		if loss := lock.Loss(); loss != nil {
			return fmt.Sprint(loss.Reason, " ", loss.Err), nil
		}
		return "none", nil
	case "events":
		var kinds []string
		events.Range(func(kind, _ any) bool {
			kinds = append(kinds, kind.(string))
			return true
		})
		sort.Strings(kinds)
		return strings.Join(kinds, ","), nil
	case "streams":
		return client.UsesStreams(), nil
	case "token":
		err = client.SetToken(w[1])
	case "begin":
		outcome := make(chan error, 1)
		begun = append(begun, outcome)
		go func() { outcome <- begin(w[1], w[2]) }()
	case "outcomes":
		var codes []string
		for _, outcome := range begun {
			refusal := &ringlock.Error{Code: "ok"}
			errors.As(<-outcome, &refusal)
			codes = append(codes, refusal.Code)
		}
		return strings.Join(codes, ","), nil
	case "shutdown":
		ctx, cancel := context.WithTimeout(ctx, milliseconds(w[1]))
		defer cancel()
		if client.Shutdown(ctx) != nil {
			return "error timeout", nil
		}
	case "take":
		return remember(take(ctx, w[1], w[2], w[3], w[4]))
	case "within":
		ctx, cancel := context.WithTimeout(ctx, milliseconds(w[1]))
		defer cancel()
		if result, err = remember(client.Lock(ctx, w[2])); errors.Is(err, context.DeadlineExceeded) {
			return "error cancelled", nil
		}
		return result, err
	case "wanted":
		<-lock.Wanted()
	case "barrier":
		passed, err := client.Barrier(ctx, w[1], must(strconv.Atoi(w[2])), w[3], waitOptions(w[4])...)
		if err != nil {
			return nil, err
		}
		return fmt.Sprint(passed.Index, " ", strings.Join(passed.Values, ",")), nil
	case "many":
		many = make([]*ringlock.Lock, must(strconv.Atoi(w[2])))
		options := waitOptions(append(w, "forever")[3])
		return countMany(func(i int) bool {
			var err error
			if many[i], err = client.Lock(ctx, w[1]+strconv.Itoa(i), options...); err != nil {
				fmt.Fprintln(os.Stderr, err)
			}
			return err == nil
		}), nil
	case "many-valid":
		return countMany(func(i int) bool { return many[i] != nil && many[i].ValidFor() > 0 }), nil
	case "many-release":
		return countMany(func(i int) bool { return many[i] != nil && many[i].Unlock() == nil }), nil
	case "compute":
		time.Sleep(milliseconds(w[1]))
	case "cancel":
		time.AfterFunc(200*time.Millisecond, cancel)
		_, err = client.Lock(ctx, w[1])
		return errors.Is(err, context.Canceled), nil
	case "valid":
		return lock.ValidFor().Milliseconds(), nil
	case "loss":
		<-lock.Context().Done()
	case "release":
		err = lock.Unlock()
	case "once":
		return client.Once(ctx, w[1], milliseconds(w[2]), func(job context.Context, _ *ringlock.Lock) error { return job.Err() })
	case "leader":
		leader, err := client.Leader(ctx, w[1])
		return describe(leader), err
	case "watch":
		err = client.WatchLeader(ctx, w[1], func(leader *ringlock.Leader) {
			if fmt.Println(describe(leader)); leader != nil && leader.Value == "last" {
				cancel()
			}
		})
		if errors.Is(err, context.Canceled) {
			err = nil
		}
	case "increment":
		if lock.ValidFor() == 0 {
			return nil, ringlock.ErrLost
		}
		next := must(strconv.Atoi(string(must(os.ReadFile(w[1]))))) + 1
		return next, os.WriteFile(w[1], []byte(strconv.Itoa(next)), 0o600)
	}
	return "ok", err
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Split(lines.Text(), " ")
		for i, word := range words {
			words[i] = must(url.PathUnescape(word))
		}
		result, err := run(words)
		var refusal *ringlock.Error
		if errors.As(err, &refusal) {
			fmt.Fprintln(os.Stderr, err)
			result, err = "error "+refusal.Code, nil
		}
		fmt.Println(must(result, err))
	}
}

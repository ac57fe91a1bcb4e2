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

// A held value is a Lock or a LockSet.
type held interface {
	Context() context.Context
	ValidFor() time.Duration
	Loss() *ringlock.Loss
	Unlock() error
}

type slot struct {
	client  *ringlock.Client
	lock    held
	maxHold *time.Duration
	result  chan any
}

var (
	standIn = ringlock.NewStandIn()
	slots   = map[string]*slot{"0": {}}
	present = slots["0"]
	message atomic.Value
	many    []*ringlock.Lock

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

func (s *slot) options(wait string) []ringlock.Option {
	if s.maxHold == nil {
		return waitOptions(wait)
	}
	return append(waitOptions(wait), ringlock.MaxHold(*s.maxHold))
}

func (s *slot) takeAll(ctx context.Context, names []string, wait, mode string) (any, error) {
	options := s.options(wait)
	if mode == "shared" {
		options = append(options, ringlock.Shared())
	}
	set, err := s.client.LockAll(ctx, names, options...)
	if err != nil {
		return nil, err
	}
	s.lock = set
	var tokens []string
	for _, name := range names {
		tokens = append(tokens, fmt.Sprint(set.Token(name)))
	}
	return strings.Join(tokens, ","), nil
}

func describeHolders(holders []ringlock.Holder) string {
	if len(holders) == 0 {
		return "none"
	}
	sort.Slice(holders, func(i, j int) bool { return holders[i].Token < holders[j].Token })
	var lines []string
	for _, holder := range holders {
		mode := map[bool]string{false: "exclusive", true: "shared"}[holder.Shared]
		lines = append(lines, fmt.Sprint(holder.Token, " ", mode, " ", holder.Label))
	}
	return strings.Join(lines, ";")
}

func (s *slot) take(ctx context.Context, kind, name, wait, argument string) (*ringlock.Lock, error) {
	client, options := s.client, s.options(wait)
	switch {
	case kind == "once" && s.maxHold != nil:
		return client.LockOnceAtMost(ctx, name, milliseconds(argument), *s.maxHold)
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
		return client.TryLock(ctx, name, s.options("-")...)
	}
	return client.Lock(ctx, name, options...)
}

func (s *slot) begin(kind, name string) (err error) {
	client := s.client
	switch ctx := context.Background(); kind {
	case "watch":
		err = client.WatchLeader(ctx, name, func(*ringlock.Leader) {})
	case "once":
		_, err = client.LockOnce(ctx, name, time.Hour)
	case "barrier":
		_, err = client.Barrier(ctx, name, 100, "")
	default:
		_, err = s.take(ctx, kind, name, "forever", "me")
	}
	return err
}

func (s *slot) remember(taken *ringlock.Lock, err error) (any, error) {
	if taken == nil {
		return "skipped", err
	}
	s.lock = taken
	return taken.Token(), nil
}

func (s *slot) run(w []string) (result any, err error) {
	client, lock := s.client, s.lock
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	switch w[0] {
	case "use":
		if slots[w[1]] == nil {
			slots[w[1]] = &slot{}
		}
		present = slots[w[1]]
	case "background":
		s.result = make(chan any, 1)
		go func() { s.result <- s.answer(w[1:]) }()
	case "max-hold":
		if s.maxHold = nil; w[1] != "-" {
			limit := milliseconds(w[1])
			s.maxHold = &limit
		}
	case "holders":
		holders, err := client.Holders(ctx, w[1])
		return describeHolders(holders), err
	case "lose":
		return standIn.Lose(w[1]), nil
	case "message":
		return message.Load(), nil
	case "connect":
		config := ringlock.Config{Servers: strings.Split(w[1], ","), Token: w[2], Lockspace: w[3]}
		if w[1] == "-" {
			config.Servers, config.Token = nil, ""
		}
		if w[2] == "certificate" {
			pair := must(tls.LoadX509KeyPair(w[4]+"/client.pem", w[4]+"/client.key"))
			config.Token, config.TLS = "", &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
			config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(w[4] + "/ca.pem")))
		}
		config.Label = os.Getenv("DRIVER_LABEL")
		if lease := os.Getenv("DRIVER_LEASE_MS"); lease != "" {
			config.Lease = milliseconds(lease)
		}
		config.OnEvent = func(event ringlock.Event) {
			if _, known := events.LoadOrStore(string(event.Kind), true); !known {
				panic("the hook fails on purpose")
			}
		}
		if w[1] == "stand-in" {
			s.client, err = standIn.Client(config)
		} else {
			s.client, err = ringlock.New(config)
		}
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
	case "token":
		err = client.SetToken(w[1])
	case "begin":
		outcome := make(chan error, 1)
		begun = append(begun, outcome)
		go func() { outcome <- s.begin(w[1], w[2]) }()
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
		if w[1] == "all" {
			return s.takeAll(ctx, strings.Split(w[2], ","), w[3], w[4])
		}
		return s.remember(s.take(ctx, w[1], w[2], w[3], w[4]))
	case "within":
		ctx, cancel := context.WithTimeout(ctx, milliseconds(w[1]))
		defer cancel()
		if result, err = s.remember(client.Lock(ctx, w[2])); errors.Is(err, context.DeadlineExceeded) {
			return "error cancelled", nil
		}
		return result, err
	case "wanted":
		<-lock.(*ringlock.Lock).Wanted()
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

func (s *slot) answer(words []string) any {
	if words[0] == "result" {
		return <-s.result
	}
	result, err := s.run(words)
	if refusal, ok := errors.AsType[*ringlock.Error](err); ok {
		fmt.Fprintln(os.Stderr, err)
		message.Store(err.Error())
		return "error " + refusal.Code
	}
	return must(result, err)
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Split(lines.Text(), " ")
		for i, word := range words {
			words[i] = must(url.PathUnescape(word))
		}
		fmt.Println(present.answer(words))
	}
}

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
	"strconv"
	"strings"
	"time"

	"ringlock"
)

var (
	client *ringlock.Client
	lock   *ringlock.Lock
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

func take(ctx context.Context, kind, name, wait, argument string) (*ringlock.Lock, error) {
	var options []ringlock.Option
	if wait != "forever" {
		options = append(options, ringlock.Wait(milliseconds(wait)))
	}
	switch {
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
		client, err = ringlock.New(config)
	case "take":
		if lock, err = take(ctx, w[1], w[2], w[3], w[4]); err == nil {
			return lock.Token(), nil
		}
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

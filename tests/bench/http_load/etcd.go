package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func connect(url string) cycle {
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{url}, TLS: tlsConfig()}))
	session := must(concurrency.NewSession(client))
	return func(name string) {
		mutex := concurrency.NewMutex(session, name)
		must(0, mutex.Lock(context.Background()))
		must(0, mutex.Unlock(context.Background()))
	}
}

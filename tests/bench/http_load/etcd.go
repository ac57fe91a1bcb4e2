package main

import (
	"context"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func connect(address string) (locker, func() bool) {
	session := must(concurrency.NewSession(must(clientv3.NewFromURL(address))))
	return func(name string) func() error {
		mutex := concurrency.NewMutex(session, name)
		must(0, mutex.Lock(context.Background()))
		return func() error { return mutex.Unlock(context.Background()) }
	}, nil
}

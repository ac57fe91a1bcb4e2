// This program is a tusd server that can share its directory with others. It needs RINGLOCK_URL and
// RINGLOCK_TOKEN, and prints the URL at which it accepts uploads.
package main

import (
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"time"

	"github.com/tus/tusd/v2/pkg/filestore"
	"github.com/tus/tusd/v2/pkg/handler"

	"ringlock"
	"ringlock/tusdlocker"
)

func main() {
	address := flag.String("listen", "127.0.0.1:8080", "the address to listen on")
	directory := flag.String("dir", "uploads", "the directory that the servers share")
	lockTimeout := flag.Duration("lock-timeout", 20*time.Second, "how long a request waits for its upload")
	flag.Parse()
	log.Fatal(serve(*address, *directory, *lockTimeout))
}

func serve(address, directory string, lockTimeout time.Duration) error {
	client, err := ringlock.New(ringlock.Config{})
	if err != nil {
		return err
	}
	composer := handler.NewStoreComposer()
	filestore.New(directory).UseIn(composer)
	tusdlocker.New(client).UseIn(composer)

	uploads, err := handler.NewHandler(handler.Config{BasePath: "/files/", StoreComposer: composer, AcquireLockTimeout: lockTimeout})
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Printf("http://%s/files/\n", listener.Addr())
	return http.Serve(listener, http.StripPrefix("/files/", uploads))
}

package main

import (
	"crypto/tls"
	"crypto/x509"
	"log"
	"os"
	"path/filepath"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// tlsConfig reads the certificates in the directory LOAD_CERTIFICATES. Without one, it returns nil.
func tlsConfig() *tls.Config {
	folder := os.Getenv("LOAD_CERTIFICATES")
	if folder == "" {
		return nil
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(filepath.Join(folder, "authority.pem"))))
	own := must(tls.LoadX509KeyPair(filepath.Join(folder, "client.pem"), filepath.Join(folder, "client.key")))
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}
}

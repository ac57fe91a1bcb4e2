package ringlock

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

const requestTimeout = 3 * time.Second

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// A transport connects to one address, and takes Host and the name for TLS from the URL.
func newPooledTransport(dial func(timeout time.Duration) dialFunc, config *tls.Config, allowHTTP2 bool) *http.Transport {
	// A transport goes on connecting after its request is cancelled, so it needs time-outs of its own.
	const connectTimeout = 10 * time.Second
	return &http.Transport{
		DialContext:         dial(connectTimeout),
		TLSHandshakeTimeout: connectTimeout,
		TLSClientConfig:     config.Clone(),
		ForceAttemptHTTP2:   allowHTTP2,
		MaxIdleConnsPerHost: 256,
		IdleConnTimeout:     30 * time.Second,
		DisableCompression:  true,
	}
}

// newFreshTransport returns a transport that never reuses a connection. Requests beyond its limit
// wait, so that an overloaded server is not flooded with handshakes.
func newFreshTransport(dial func(timeout time.Duration) dialFunc, config *tls.Config) *http.Transport {
	return &http.Transport{
		DialContext:         dial(time.Second),
		TLSHandshakeTimeout: time.Second,
		TLSClientConfig:     config,
		MaxConnsPerHost:     32,
		DisableKeepAlives:   true,
		DisableCompression:  true,
	}
}

func (s *server) transportFor(attempt int) *http.Transport {
	if attempt == 0 {
		return s.pooled
	}
	return s.fresh
}

// open sends a request, and returns the body of a successful response.
func (c *Client) open(ctx context.Context, via *http.Transport, method, url string, fields any) (io.ReadCloser, error) {
	var body io.Reader
	if fields != nil {
		text, err := json.Marshal(fields)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(text)
	}
	message, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	message.Header.Set("Content-Type", "application/json")
	if _, mayWait := fields.(request); mayWait {
		message.Header.Set("Ringlock-Heartbeats", "1")
	}
	message.Header.Set(clockHeader, clockValue)
	if token := *c.token.Load(); token != "" {
		message.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := via.RoundTrip(message)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	text, _ := readBody(response.Body)
	return nil, errorInBody(response.StatusCode, text)
}

func (c *Client) call(ctx context.Context, via *http.Transport, timeout time.Duration, method, url string, fields any) (r reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body, err := c.open(ctx, via, method, url, fields)
	if err != nil {
		return r, err
	}
	text, err := readBody(body)
	if err == nil && (json.Unmarshal(text, &r) != nil || r.Error != "") {
		return reply{}, errForeignReply
	}
	return r, err
}

func readBody(body io.ReadCloser) ([]byte, error) {
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, maxReplyBytes))
}

// traceSending returns a context that sets the flag as soon as a request may have been sent.
func traceSending(ctx context.Context, sent *atomic.Bool) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { sent.Store(true) },
	})
}

package ringlock

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

const (
	requestTimeout = 3 * time.Second
	// A transport goes on connecting after its request is cancelled, so it needs time-outs of its own.
	connectTimeout = 10 * time.Second
)

// A transport connects to one address, and takes Host and the name for TLS from the URL.
func newTransport(dial func(context.Context) (net.Conn, error), config *tls.Config, allowHTTP2 bool) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, connectTimeout)
			defer cancel()
			return dial(ctx)
		},
		TLSHandshakeTimeout: connectTimeout,
		TLSClientConfig:     config.Clone(),
		ForceAttemptHTTP2:   allowHTTP2,
		MaxIdleConnsPerHost: 256,
		IdleConnTimeout:     30 * time.Second,
		DisableCompression:  true,
	}
}

// get sends a query about a name, and returns the body of a successful response.
func (c *Client) get(ctx context.Context, server *server, path, name string) (io.ReadCloser, error) {
	query := url.Values{"name": {name}, "lockspace": {c.config.Lockspace}}
	message, err := http.NewRequestWithContext(ctx, http.MethodGet, server.url+path+"?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	if token := *c.token.Load(); token != "" {
		message.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := server.transport.RoundTrip(message)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	text, _ := readBody(response.Body)
	if err = errorInBody(response.StatusCode, text); errors.Is(err, errNotFound) {
		err = unknownRequest(server, err.Error())
	}
	return nil, err
}

func readBody(body io.ReadCloser) ([]byte, error) {
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, maxReplyBytes))
}

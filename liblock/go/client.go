// Package ringlock takes distributed locks through the HTTP API of lockd-web.
//
// A lock has no time to live. The client renews it in the background, and cancels the lock's
// context as soon as it can no longer be sure that the lock is held.
package ringlock

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

const (
	requestTimeout = 3 * time.Second
	retryInterval  = 100 * time.Millisecond
	maxReplyBytes  = 64 << 10
)

// Config configures a Client. The zero value takes the servers and the token from the environment.
type Config struct {
	// Servers lists the URLs to try, in order. The default is the comma-separated RINGLOCK_URL.
	Servers []string
	// Token identifies the caller. The default is RINGLOCK_TOKEN.
	Token string
	// TLS supplies a private authority or a client certificate.
	TLS *tls.Config
	// Lockspace separates the names of applications. The default is "default".
	Lockspace string
	// OutageTimeout is how long a call keeps trying while no server works. The default is 10 s.
	OutageTimeout time.Duration
}

// A Client takes locks. It is safe for concurrent use.
type Client struct {
	config    Config
	transport *http.Transport
	preferred atomic.Int32
}

// New returns a client. It does not connect yet.
func New(config Config) (*Client, error) {
	servers := config.Servers
	if len(servers) == 0 {
		servers = strings.Split(os.Getenv("RINGLOCK_URL"), ",")
	}
	config.Servers = nil
	for _, server := range servers {
		server = strings.TrimRight(strings.TrimSpace(server), "/")
		if u, err := url.Parse(server); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, invalid("%q is not a URL like http://127.0.0.1:7081; set RINGLOCK_URL or Config.Servers", server)
		}
		config.Servers = append(config.Servers, server)
	}
	if config.Token == "" {
		config.Token = os.Getenv("RINGLOCK_TOKEN")
	}
	config.Token = strings.TrimSpace(config.Token)
	if strings.IndexFunc(config.Token, func(r rune) bool { return r <= ' ' || r > '~' }) >= 0 {
		return nil, invalid("the token must be ASCII without spaces")
	}
	if config.Lockspace == "" {
		config.Lockspace = "default"
	}
	if config.OutageTimeout == 0 {
		config.OutageTimeout = 10 * time.Second
	}
	return &Client{config: config, transport: &http.Transport{
		TLSClientConfig:     config.TLS,
		MaxIdleConnsPerHost: 256,
		IdleConnTimeout:     30 * time.Second,
		DisableCompression:  true,
	}}, nil
}

// Close closes the idle connections. It does not release locks.
func (c *Client) Close() {
	c.transport.CloseIdleConnections()
}

// reply has the fields of all responses and events.
type reply struct {
	Event   string `json:"event"`
	Token   uint64 `json:"token,string"`
	ValidMS int64  `json:"valid_ms"`
	Value   string `json:"value"`
	WasHeld bool   `json:"was_held"`
	Error   string `json:"error"`
	Message string `json:"message"`
}

// open sends a request, and returns the body of a successful response.
func (c *Client) open(ctx context.Context, method, url string, fields any) (io.ReadCloser, error) {
	var body io.Reader
	if fields != nil {
		text, err := json.Marshal(fields)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(text)
	}
	request, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if c.config.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.config.Token)
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	if r, err := readReply(response.Body); err == nil && r.Error != "" {
		return nil, &Error{r.Error, r.Message}
	}
	return nil, fmt.Errorf("the status %d did not come from the lock API; check the URL", response.StatusCode)
}

func readReply(body io.ReadCloser) (r reply, err error) {
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, maxReplyBytes))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

func (c *Client) call(ctx context.Context, timeout time.Duration, method, url string, fields any) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body, err := c.open(ctx, method, url, fields)
	if err != nil {
		return reply{}, err
	}
	return readReply(body)
}

// withFailover calls try for one server after another, until one succeeds or refuses. After it has
// tried them all, it gives up at the time until, or at the end of the outage time-out. A server that
// worked for a while sets alive, which starts that time-out again.
func (c *Client) withFailover(ctx context.Context, until time.Time, try func(server string, alive *atomic.Bool) error) error {
	servers := c.config.Servers
	outage, failures := time.Now(), 0
	for i := int(c.preferred.Load()); ctx.Err() == nil; {
		var alive atomic.Bool
		err := try(servers[i], &alive)
		if err == nil || isRefusal(err) {
			return err
		}
		if ctx.Err() != nil {
			break
		}
		err = &Error{ErrUnavailable.Code, fmt.Sprintf("no server works; %s: %v", servers[i], err)}
		i = (i + 1) % len(servers)
		c.preferred.Store(int32(i))
		if alive.Load() {
			outage, failures = time.Now(), 0
		}
		if failures++; failures < len(servers) {
			continue
		}
		if time.Since(outage) >= c.config.OutageTimeout || !until.IsZero() && !time.Now().Before(until) {
			return err
		}
		sleep(ctx, retryInterval)
	}
	return ctx.Err()
}

// isRefusal reports whether another attempt would fail in the same way.
func isRefusal(err error) bool {
	var refusal *Error
	return errors.As(err, &refusal) && !refusal.Is(ErrUnavailable) && !refusal.Is(errGone)
}

// sleep reports whether the time passed before the context ended.
func sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

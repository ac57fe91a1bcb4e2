package ringlock

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	testTimeout = time.Minute
	shortLease  = 4 * time.Second
)

var background = context.Background()

// A fault handles a request in place of the real server, to which it may forward it.
type fault func(w http.ResponseWriter, r *http.Request, server http.Handler)

// A proxy stands in front of a real lockd-web, records the requests, and injects faults.
type proxy struct {
	*httptest.Server
	t                    *testing.T
	connections, resumed atomic.Int32

	mu       sync.Mutex
	requests []string
	faults   map[string]fault
}

func startProxy(t *testing.T) *proxy {
	p := newProxy(t)
	p.Start()
	return p
}

func newProxy(t *testing.T) *proxy {
	target := os.Getenv("RINGLOCK_TEST_URL")
	if target == "" {
		t.Skip("this test needs a server; run tests/http/go_test.py")
	}
	t.Parallel()
	server := httputil.NewSingleHostReverseProxy(must(url.Parse(target)))
	server.Transport = &http.Transport{MaxIdleConnsPerHost: 64}
	p := &proxy{t: t, faults: map[string]fault{}}
	p.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.record(r)(w, r, server)
	}))
	server.ErrorLog = log.New(io.Discard, "", 0)
	p.Config.ErrorLog = server.ErrorLog
	p.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		p.connections.Add(map[http.ConnState]int32{http.StateNew: 1, http.StateClosed: -1}[state])
	}
	t.Cleanup(func() { p.Config.Close() })
	return p
}

func (p *proxy) record(r *http.Request) fault {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	if r.TLS != nil && r.TLS.DidResume {
		p.resumed.Add(1)
	}
	line := r.Method + " " + r.URL.Path + " " + string(body)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests = append(p.requests, line)
	for text, f := range p.faults {
		if strings.Contains(line, text) {
			return f
		}
	}
	return forward
}

// always applies the fault to all requests whose method, path and body contain the text.
func (p *proxy) always(text string, f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults[text] = f
}

// next applies the fault to one such request, which has to occur.
func (p *proxy) next(text string, f fault) {
	var used atomic.Bool
	p.always(text, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if used.Swap(true) {
			server.ServeHTTP(w, r)
		} else {
			f(w, r, server)
		}
	})
	p.t.Cleanup(func() { check(p.t, used.Load(), "a request contains "+text) })
}

func (p *proxy) count(text string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Count(strings.Join(p.requests, "\n"), text)
}

// client returns a client that has the test's own lockspace.
func (p *proxy) client(config Config) *Client {
	if config.Servers == nil {
		config.Servers = []string{p.URL}
	}
	config.Lockspace = p.t.Name()
	return must(New(config))
}

// rival returns a client that bypasses the proxy.
func (p *proxy) rival() *Client {
	return p.client(Config{Servers: []string{os.Getenv("RINGLOCK_TEST_URL")}})
}

func forward(w http.ResponseWriter, r *http.Request, server http.Handler) {
	server.ServeHTTP(w, r)
}

func staySilent(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
	<-r.Context().Done()
}

func answer(status int, body string) fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { http.Error(w, body, status) }
}

// executeAnd lets the real server execute the request, and discards its response.
func executeAnd(f fault) fault {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		server.ServeHTTP(httptest.NewRecorder(), r)
		f(w, r, server)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error {
	return err
}

func check(t *testing.T, ok bool, what string) {
	t.Helper()
	if !ok {
		t.Errorf("expected that %s", what)
	}
}

func expect(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got the error %v instead of %v", err, want)
	}
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !condition(); time.Sleep(10 * time.Millisecond) {
		if hasPassed(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func concurrently(count int, f func(i int)) {
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { f(i) })
	}
	group.Wait()
}

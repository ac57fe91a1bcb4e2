package ringlock

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// A site is one URL of the configuration. The list's mutex protects the fields below the gap.
type site struct {
	url    string
	parsed *url.URL
	port   string
	isName bool

	servers    []*server // Until the first lookup succeeds, this has one server without an address.
	lookupTime time.Time
	lookup     *lookup // This is nil unless a lookup is under way.
}

// A server is one address of a site.
type server struct {
	*site
	ip string // The list's mutex protects this.

	transport *http.Transport // This carries the queries, which belong to no session.
}

// A serverList is a ring of servers. All calls begin at the preferred one.
type serverList struct {
	tls        *tls.Config
	allowHTTP2 bool
	resolve    func(ctx context.Context, host string) ([]net.IPAddr, error)
	events     *reporter
	sites      []*site

	mu                 sync.Mutex
	all                []*server // It is replaced, and never changed in place.
	preferred, working *server
}

func newServerList(config Config, allowHTTP2 bool, events *reporter) (*serverList, error) {
	l := &serverList{tls: config.TLS, allowHTTP2: allowHTTP2, resolve: lookUpHost, events: events}
	for _, text := range config.Servers {
		text = strings.TrimRight(trim(text), "/")
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, invalid("%q is not a URL like http://127.0.0.1:7081; set RINGLOCK_URL or Config.Servers", text)
		}
		s := &site{url: text, parsed: u, port: u.Port(), isName: isHostName(u.Hostname())}
		if s.port == "" {
			s.port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
		}
		s.servers = []*server{l.newServer(s, "")}
		l.sites, l.all = append(l.sites, s), append(l.all, s.servers...)
	}
	l.preferred = l.all[0]
	return l, nil
}

func (l *serverList) newServer(site *site, ip string) *server {
	s := &server{site: site, ip: ip}
	s.transport = newTransport(func(ctx context.Context) (net.Conn, error) {
		address, err := l.addressOf(ctx, s)
		if err != nil {
			return nil, err
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}, l.tls, l.allowHTTP2)
	return s
}

// first returns the preferred server, and keeps the addresses recent.
func (l *serverList) first() *server {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sites {
		l.refresh(s, addressLifetime)
	}
	return l.preferred
}

func (l *serverList) list() []*server {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all
}

func (l *serverList) count() int {
	return len(l.list())
}

// after returns the next server, or the preferred one if the given server has left the list.
func (l *serverList) after(s *server) *server {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.afterLocked(s)
}

func (l *serverList) afterLocked(s *server) *server {
	if i := slices.Index(l.all, s); i >= 0 {
		return l.all[(i+1)%len(l.all)]
	}
	return l.preferred
}

// leave moves on from a server that has failed, unless another call has already done so.
func (l *serverList) leave(failed *server) {
	l.suspect(failed)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.preferred == failed {
		l.preferred = l.afterLocked(failed)
	}
}

// leaveAfter judges the server by the outcome of a request that it should have answered promptly.
// A cancellation counts as a failure, or calls with short contexts would never leave a dead server.
func (l *serverList) leaveAfter(asked *server, err error) {
	if err != nil && finalError(err) == nil {
		l.leave(asked)
	}
}

// prefer returns to a server that has answered, unless it has left the list.
func (l *serverList) prefer(s *server) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(s.servers, s) {
		l.preferred = s
	}
}

// worked reports a change of server once the new one has answered.
func (l *serverList) worked(s *server) {
	l.mu.Lock()
	changed := s == l.preferred && s != l.working && l.working != nil
	if s == l.preferred {
		l.working = s
	}
	l.mu.Unlock()
	if changed {
		l.events.report(ServerChanged, l.describe(s), nil)
	}
}

// describe returns the URL, followed by the address if the URL has a host name.
func (l *serverList) describe(s *server) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.ip == "" {
		return s.url
	}
	return s.url + " (" + s.ip + ")"
}

package ringlock

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

// Names are looked up in the background, and a failed lookup leaves the addresses as they are. Only
// a request to a name that has never been resolved waits for the name server.
const (
	addressLifetime   = 30 * time.Second
	minLookupInterval = time.Second
	lookupTimeout     = 30 * time.Second
	maxAddresses      = 32 // Further addresses of a name are ignored.
)

type lookup struct {
	done chan struct{}
	err  error
}

func isHostName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}

func lookUpHost(ctx context.Context, host string) ([]net.IPAddr, error) {
	return net.DefaultResolver.LookupIPAddr(ctx, host)
}

// refresh starts a lookup unless the last one is more recent than maxAge. It needs the mutex.
func (l *serverList) refresh(s *site, maxAge time.Duration) {
	if !s.isName || s.lookup != nil || time.Since(s.lookupTime) < maxAge {
		return
	}
	current := &lookup{done: make(chan struct{})}
	s.lookup, s.lookupTime = current, time.Now()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		found, err := l.resolve(ctx, s.parsed.Hostname())
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(found) > 0 {
			l.setAddresses(s, found)
		} else if current.err = err; err == nil {
			current.err = errors.New("the name has no address")
		}
		s.lookup = nil
		close(current.done)
	}()
}

// suspect looks up the name of a server that has failed, because it may have moved.
func (l *serverList) suspect(failed *server) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refresh(failed.site, minLookupInterval)
}

// setAddresses keeps the known servers in their order, because name servers rotate their answers.
// It needs the mutex.
func (l *serverList) setAddresses(s *site, found []net.IPAddr) {
	if s.servers[0].ip == "" {
		s.servers[0].ip = found[0].String()
	}
	missing := map[string]bool{}
	for _, address := range found {
		missing[address.String()] = true
	}
	var servers []*server
	dropsPreferred := l.preferred.site == s
	for _, known := range s.servers {
		if missing[known.ip] {
			delete(missing, known.ip)
			servers = append(servers, known)
			dropsPreferred = dropsPreferred && known != l.preferred
		}
	}
	for _, address := range found {
		if ip := address.String(); missing[ip] && len(servers) < maxAddresses {
			delete(missing, ip)
			servers = append(servers, l.newServer(s, ip))
		}
	}
	if s.servers, l.all = servers, nil; dropsPreferred {
		l.preferred = servers[0]
	}
	for _, each := range l.sites {
		l.all = append(l.all, each.servers...)
	}
}

// addressOf returns the address to dial.
func (l *serverList) addressOf(ctx context.Context, s *server) (string, error) {
	if !s.isName {
		return net.JoinHostPort(s.parsed.Hostname(), s.port), nil
	}
	l.mu.Lock()
	if s.ip == "" {
		l.refresh(s.site, 0)
	}
	ip, pending := s.ip, s.lookup
	l.mu.Unlock()
	if ip != "" {
		return net.JoinHostPort(ip, s.port), nil
	}
	select {
	case <-ctx.Done():
		return "", &net.DNSError{Err: "the name server does not answer", Name: s.parsed.Hostname(), IsTimeout: true}
	case <-pending.done:
		if pending.err != nil {
			return "", pending.err
		}
		return l.addressOf(ctx, s)
	}
}

// mayGrow reports whether a recent lookup may still add a server that is worth trying.
func (l *serverList) mayGrow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sites {
		if s.lookup != nil && time.Since(s.lookupTime) < minLookupInterval/2 {
			return true
		}
	}
	return false
}

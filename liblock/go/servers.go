package ringlock

import (
	"net"
	"net/url"
	"strings"
	"sync/atomic"
)

type server struct {
	url     string
	parsed  *url.URL
	address string
	next    *server
}

// A serverList is a ring of servers. All calls begin at the preferred one.
type serverList struct {
	count     int
	preferred atomic.Pointer[server]
}

func parseServers(urls []string) (*serverList, error) {
	servers := make([]server, len(urls))
	for i, text := range urls {
		text = strings.TrimRight(strings.TrimSpace(text), "/")
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, invalid("%q is not a URL like http://127.0.0.1:7081; set RINGLOCK_URL or Config.Servers", text)
		}
		port := u.Port()
		if port == "" {
			port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
		}
		servers[i] = server{text, u, net.JoinHostPort(u.Hostname(), port), &servers[(i+1)%len(servers)]}
	}
	list := &serverList{count: len(servers)}
	list.preferred.Store(&servers[0])
	return list, nil
}

// leave moves on from a server that has failed, unless another call has already done so.
func (l *serverList) leave(failed *server) {
	l.preferred.CompareAndSwap(failed, failed.next)
}

// leaveAfter judges the server by the outcome of a request that it should have answered promptly.
// A cancellation counts as a failure, or calls with short contexts would never leave a dead server.
func (l *serverList) leaveAfter(asked *server, err error) {
	if err != nil && finalError(err) == nil {
		l.leave(asked)
	}
}

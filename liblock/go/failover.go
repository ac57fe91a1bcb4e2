package ringlock

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

const retryInterval = 100 * time.Millisecond

// An outage records the consecutive failures of one call, and decides when it gives up.
type outage struct {
	since    time.Time
	failures int
	latest   map[*server]error

	server *server
	last   error
}

func newOutage() outage {
	return outage{since: time.Now()}
}

func (o *outage) add(failed *server, err error) {
	if o.failures++; o.latest == nil {
		o.latest = map[*server]error{}
	}
	o.latest[failed] = err
	if isBadCertificate(err) || !isBadCertificate(o.last) {
		o.server, o.last = failed, err
	}
}

func streak(length int, continues bool) int {
	if continues {
		return length + 1
	}
	return 0
}

func isBadCertificate(err error) bool {
	return errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.HostnameError)) ||
		errors.As(err, new(x509.CertificateInvalidError)) || errors.As(err, new(x509.SystemRootsError))
}

// certificateAdvice returns the end of a message, which is empty for other errors.
func certificateAdvice(err error) string {
	switch {
	case errors.As(err, new(x509.HostnameError)):
		return "; use a host name or address that the certificate lists in RINGLOCK_URL or Config.Servers"
	case errors.As(err, new(x509.CertificateInvalidError)):
		return "; check the server's certificate and this machine's clock"
	case isBadCertificate(err):
		return `; to trust the cluster's authority, set RINGLOCK_CA to the value that "lockctl callers add NAME" prints, ` +
			`or give Config.TLS the file that "lockctl callers authority" prints`
	}
	return ""
}

// verdict returns nil while the call should go on, which it does until each server has been tried.
func (o *outage) verdict(c *Client, until time.Time) error {
	isOver := time.Since(o.since) >= c.config.OutageTimeout
	mayGrow, servers := c.servers.mayGrow(), c.servers.list()
	var tried, limits, certificates int
	var refusal error
	for _, server := range servers {
		err := o.latest[server]
		switch {
		case err == nil:
			continue
		case errors.Is(err, errLimit):
			limits++
		case isBadCertificate(err):
			certificates++
		case dependsOnServer(err) && !errors.Is(refusal, ErrUnsupported):
			refusal = refusalIn(err)
		}
		tried++
	}
	switch {
	case o.failures < len(servers) || !isOver && (mayGrow || tried < len(servers)):
		return nil
	case refusal != nil:
		return refusal
	case limits == len(servers):
		return &Error{errLimit.Code, fmt.Sprintf("all servers report a limit; %s: %v", o.server.url, o.last)}
	case certificates == len(servers):
		return unavailable("no server has a valid certificate; %s: %v%s", o.server.url, o.last, certificateAdvice(o.last))
	case isOver || hasPassed(until):
		return o.describe()
	}
	return nil
}

func (o *outage) describe() error {
	if o.last == nil {
		return unavailable("no server has answered in time; check the servers and the network")
	}
	return unavailable("no server works; %s: %v%s", o.server.url, o.last, certificateAdvice(o.last))
}

// withFailover calls try for one server after another, until one succeeds or refuses, or the outage
// has a verdict. If a server worked for a while before it failed, try resets the outage.
func (c *Client) withFailover(ctx context.Context, until time.Time, try func(*server, *outage) error) error {
	o := newOutage()
	for server := c.servers.first(); ctx.Err() == nil; server = c.servers.after(server) {
		err := try(server, &o)
		if final := finalError(err); err == nil || final != nil {
			c.servers.worked(server)
			return final
		}
		if ctx.Err() != nil {
			break
		}
		c.servers.leave(server)
		o.add(server, err)
		if err := o.verdict(c, until); err != nil {
			return err
		}
		if o.failures >= c.servers.count() {
			sleep(ctx, retryInterval)
		}
	}
	return ctx.Err()
}

// hedge starts the attempts 0, 1, 2 and so on, until one succeeds or the context ends. The next one
// starts after the given delay, or a tenth of it after a failure. Slow attempts keep running, and
// the oldest is cancelled if there would be more than width.
func hedge(ctx context.Context, width int, delay func(n int) time.Duration, attempt func(ctx context.Context, n int) bool) {
	ctx, finish := context.WithCancel(ctx)
	defer finish()
	var slow []func()
	for n := 0; ctx.Err() == nil; n++ {
		if len(slow) == width {
			slow[0]()
			slow = slow[1:]
		}
		own, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		go func() {
			defer close(done)
			defer cancel()
			if attempt(own, n) {
				finish()
			}
		}()
		if await(done, delay(n)) {
			sleep(ctx, delay(n)/10)
		} else {
			slow = append(slow, func() { cancel(); <-done })
		}
	}
}

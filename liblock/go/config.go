package ringlock

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode"
)

const (
	defaultLockspace = "default"
	maxLabelBytes    = 64
)

// Config configures a Client. The zero value takes the servers, the token and the authorities from
// the environment.
type Config struct {
	// Servers lists the URLs to try, in order. Each address of a host name counts as a server. The
	// default is the comma-separated RINGLOCK_URL.
	Servers []string
	// Token identifies the caller. The default is RINGLOCK_TOKEN.
	Token string
	// TLS supplies a private authority or a client certificate. Without RootCAs, the client trusts
	// the authorities in RINGLOCK_CA, or those of the system if that variable is empty.
	TLS *tls.Config
	// Lockspace separates the names of applications. The default is "default".
	Lockspace string
	// OutageTimeout is how long a call keeps trying while no server works. The default is 10 s.
	OutageTimeout time.Duration
	// Lease is how long the cluster keeps the locks of a silent client. The default is 15 s, or the
	// cluster's lease_max_ms if that is lower. If an explicit lease exceeds that limit, calls fail
	// with ErrUnsupported.
	Lease time.Duration
	// Label identifies the program to an administrator, and has up to 64 bytes. The default
	// consists of the host name, the program's name and the process id.
	Label string
	// OnEvent reports failed renewals and changes of server. It receives one event at a time, in a
	// goroutine of the client, and cannot delay a renewal.
	OnEvent func(Event)
}

// complete fills in the defaults and checks the values.
func (c *Config) complete() error {
	c.TLS = withResumption(c.TLS)
	if c.Lockspace == "" {
		c.Lockspace = defaultLockspace
	}
	if c.OutageTimeout == 0 {
		c.OutageTimeout = 10 * time.Second
	}
	if c.Lease != 0 && c.Lease < time.Millisecond {
		return invalid("the lease is %v; use a duration such as 15*time.Second", c.Lease)
	}
	if c.Label == "" {
		host, _ := os.Hostname()
		program, _ := os.Executable()
		c.Label = defaultLabel(host, filepath.Base(program), os.Getpid())
	}
	return checkText("label", c.Label, maxLabelBytes)
}

func isHeaderWord(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

func defaultLabel(host, program string, pid int) string {
	names := strings.Join(strings.FieldsFunc(host+" "+program, unicode.IsControl), " ")
	suffix := fmt.Sprintf(" %d", pid)
	if room := maxLabelBytes - len(suffix); len(names) > room {
		names = names[:room]
	}
	return strings.ToValidUTF8(names, "") + suffix
}

var defaultTLSSessions = tls.NewLRUClientSessionCache(0)

// withResumption returns a copy that has a cache of TLS sessions. A resumed session keeps the
// identities of its first handshake, so only default configurations share a cache, and one whose
// certificate can change gets none.
func withResumption(config *tls.Config) *tls.Config {
	if config == nil {
		return &tls.Config{ClientSessionCache: defaultTLSSessions}
	}
	config = config.Clone()
	if config.ClientSessionCache == nil && config.GetClientCertificate == nil {
		config.ClientSessionCache = tls.NewLRUClientSessionCache(0)
	}
	return config
}

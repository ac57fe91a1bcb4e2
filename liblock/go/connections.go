package ringlock

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// A message is an HTTP request that is safe to repeat.
type message struct {
	method, path string
	headers      string // Each line ends with CRLF.
	token        string
	body         []byte
	maxBytes     int64 // This limits the response. The default is maxReplyBytes.
}

// A connectionPool sends the requests of one session. Unlike http.Transport, it does all the work in
// the calling goroutine. It connects only when it has no idle connection, so it never has more
// connections than there were simultaneous requests, and no request waits for another.
type connectionPool struct {
	servers *serverList

	mu     sync.Mutex
	idle   []*connection
	closed bool
}

type connection struct {
	server *server
	socket net.Conn
	writer io.Writer
	limit  io.LimitedReader
	reader *bufio.Reader
	buffer bytes.Buffer
}

// exchange sends the message, and decodes a successful response into result.
func (p *connectionPool) exchange(ctx context.Context, server *server, timeout time.Duration, m message, result any) (err error) {
	deadline := time.Now().Add(timeout)
	for {
		c := p.take(server)
		reused := c != nil
		if !reused {
			if c, err = p.dial(ctx, server, deadline); err != nil {
				return err
			}
		}
		stop := context.AfterFunc(ctx, func() { c.socket.Close() })
		response, err := c.roundTrip(m, deadline)
		stop()
		if err == nil {
			err = c.decode(response.StatusCode, result)
		}
		if err == nil && !response.Close && c.reader.Buffered() == 0 && ctx.Err() == nil {
			p.put(c)
			return nil
		}
		c.socket.Close()
		if err == nil || ctx.Err() != nil {
			return err
		}
		p.closeIdle()
		// A server may close an idle connection at any time, which is not a failure.
		if !reused || response != nil || isTimeout(err) {
			return err
		}
	}
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// take returns an idle connection to the server if there is one, and closes those to other servers.
func (p *connectionPool) take(server *server) *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := p.idle[:0]
	for _, c := range p.idle {
		if c.server == server {
			kept = append(kept, c)
		} else {
			c.socket.Close()
		}
	}
	if p.idle = kept; len(kept) == 0 {
		return nil
	}
	p.idle = kept[:len(kept)-1]
	return kept[len(kept)-1]
}

func (p *connectionPool) put(c *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		c.socket.Close()
	} else {
		p.idle = append(p.idle, c)
	}
}

func (p *connectionPool) closeIdle() {
	p.take(nil)
}

// close makes the pool keep no more connections. Requests still work.
func (p *connectionPool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.closeIdle()
}

func (p *connectionPool) dial(ctx context.Context, server *server, deadline time.Time) (*connection, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	address, err := p.servers.addressOf(ctx, server)
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{KeepAlive: -1}
	if server.parsed.Scheme == "http" {
		socket, err := dialer.DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return newConnection(server, socket, socket), nil
	}
	leave, err := gateTo(address).enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	config := p.servers.tls.Clone()
	if config.NextProtos = nil; config.ServerName == "" {
		config.ServerName = server.parsed.Hostname()
	}
	channel, err := (&tls.Dialer{NetDialer: &dialer, Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return newConnection(server, channel.(*tls.Conn).NetConn(), channel), nil
}

// newConnection keeps the plain socket too, because closing a TLS connection can block.
func newConnection(server *server, socket net.Conn, channel io.ReadWriter) *connection {
	c := &connection{server: server, socket: socket, writer: channel, limit: io.LimitedReader{R: channel}}
	c.reader = bufio.NewReader(&c.limit)
	return c
}

// roundTrip leaves the body of the response in the buffer.
func (c *connection) roundTrip(m message, deadline time.Time) (*http.Response, error) {
	if err := c.socket.SetDeadline(deadline); err != nil {
		return nil, err
	}
	c.buffer.Reset()
	fmt.Fprintf(&c.buffer, "%s %s%s HTTP/1.1\r\nHost: %s\r\n", m.method, c.server.parsed.EscapedPath(), m.path, c.server.parsed.Host)
	if m.token != "" {
		fmt.Fprintf(&c.buffer, "Authorization: Bearer %s\r\n", m.token)
	}
	fmt.Fprintf(&c.buffer, "%sContent-Length: %d\r\n\r\n%s", m.headers, len(m.body), m.body)
	if _, err := c.buffer.WriteTo(c.writer); err != nil {
		return nil, err
	}
	if c.limit.N = m.maxBytes; m.maxBytes == 0 {
		c.limit.N = maxReplyBytes
	}
	response, err := http.ReadResponse(c.reader, nil)
	if err == nil {
		_, err = c.buffer.ReadFrom(response.Body)
	}
	return response, err
}

func (c *connection) decode(status int, result any) error {
	if status != http.StatusOK {
		return errorInBody(status, c.buffer.Bytes())
	}
	if json.Unmarshal(c.buffer.Bytes(), result) != nil {
		return errForeignReply
	}
	return nil
}

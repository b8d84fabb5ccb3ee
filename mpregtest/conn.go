package mpregtest

import (
	"errors"
	"io"
	"net"
	"time"
)

// conn is one end of an in-memory connection. As with a socket, after one end is closed the
// other can still read the bytes already written, but its writes fail immediately.
type conn struct {
	host, peer    *host   // the local and remote hosts
	in, out       *stream // the other end's out and in
	local, remote addr
}

// newConns returns both ends of a connection.
func newConns(from, to *host, local, remote addr) (near, far *conn) {
	n := from.network
	there := newStream(n.latency, n.traffic.count(from.name, to.name))
	back := newStream(n.latency, n.traffic.count(to.name, from.name))
	near = &conn{host: from, peer: to, in: back, out: there, local: local, remote: remote}
	far = &conn{host: to, peer: from, in: there, out: back, local: remote, remote: local}
	return near, far
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.read(p)
	return n, c.failure("read", err)
}

// Write implements net.Conn. Concurrent writes are not interleaved.
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.out.write(p)
	return n, c.failure("write", err)
}

// Close implements net.Conn. Calls blocked on this end return net.ErrClosed.
func (c *conn) Close() error {
	if !c.in.closeReader() {
		return c.failure("close", net.ErrClosed)
	}
	c.out.closeWriter()
	c.host.forget(c)
	return nil
}

// cut breaks both ends of the connection, as a crash of this end's process would. Bytes in
// transit are lost. If this end's traffic is held, the other end learns of the cut only when it
// is released. Both ends must still be closed.
func (c *conn) cut() {
	c.in.cutReader()
	c.out.cutWriter()
}

// lost reports whether the other end is visibly closed or cut while this end is still open,
// which means that its owner has not noticed yet.
func (c *conn) lost() bool { return c.in.lost() }

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	return c.failure("set", c.in.setReadDeadline(t))
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.failure("set", c.out.setWriteDeadline(t))
}

// failure wraps err as package net does, because callers test for timeouts, net.ErrClosed and
// an unwrapped io.EOF.
func (c *conn) failure(op string, err error) error {
	if err == nil || err == io.EOF { //nolint:errorlint // streams never wrap io.EOF
		return err
	}
	return &net.OpError{Op: op, Net: c.local.Network(), Source: c.local, Addr: c.remote, Err: err}
}

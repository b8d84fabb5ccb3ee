package simnet

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// A conn is one end of a connection.
type conn struct{ in, out *pipe }

func (c *conn) lock() *sync.Mutex {
	mu := &c.in.to.network.mu
	mu.Lock()
	return mu
}

func (c *conn) Read(b []byte) (int, error) {
	defer c.lock().Unlock()
	for p := c.in; ; p.reader.wait() {
		p.receive()
		switch {
		case p.abandoned:
			return 0, net.ErrClosed
		case p.broken:
			return 0, syscall.ECONNRESET
		case p.reader.isLate():
			return 0, os.ErrDeadlineExceeded
		case p.arrived > 0:
			n := copy(b, p.data.Next(min(len(b), p.arrived)))
			p.arrived -= n
			p.send()
			return n, nil
		case p.finished:
			return 0, io.EOF
		}
	}
}

func (c *conn) Write(b []byte) (written int, _ error) {
	defer c.lock().Unlock()
	for p := c.out; written < len(b); {
		switch {
		case p.finishing:
			return written, net.ErrClosed
		case p.broken:
			return written, syscall.ECONNRESET
		case p.writer.isLate():
			return written, os.ErrDeadlineExceeded
		case p.unsent == sendBuffer:
			p.writer.wait()
		default:
			n := min(len(b)-written, sendBuffer-p.unsent)
			p.data.Write(b[written : written+n])
			p.unsent += n
			p.from.network.bytes += int64(n)
			written += n
			p.send()
		}
	}
	return written, nil
}

// Close lets the peer read what was written before. If the peer writes more, its writes begin to fail.
func (c *conn) Close() error {
	defer c.lock().Unlock()
	c.out.finishing = true
	c.in.abandoned = true
	c.out.send()
	c.in.send()
	c.out.writer.cond.Broadcast()
	c.in.reader.cond.Broadcast()
	if c.out.abandoned { // both ends have closed
		c.in.reset()
		c.out.reset()
	}
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return addr(c.out.from.name + ":1") }
func (c *conn) RemoteAddr() net.Addr { return addr(c.out.to.name + ":1") }

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t) // never fails
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	defer c.lock().Unlock()
	c.in.reader.setDeadline(t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	defer c.lock().Unlock()
	c.out.writer.setDeadline(t)
	return nil
}

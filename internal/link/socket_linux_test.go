package link

import (
	"crypto/tls"
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// socketOptions are the options that configureSocket may set, as Linux reports them.
type socketOptions struct{ send, receive, unsent int }

func optionsOf(t *testing.T, c net.Conn) (o socketOptions) {
	t.Helper()
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	err = raw.Control(func(fd uintptr) {
		o.send, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF)
		o.receive, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
		o.unsent, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
	})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func dialSocket(t *testing.T, network string) net.Conn {
	t.Helper()
	address := "127.0.0.1:0"
	if network == "unix" {
		address = "" // Linux picks an abstract name; a path below TMPDIR could exceed the limit of 108 bytes
	}
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	c, err := net.Dial(network, l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestSocketBuffers(t *testing.T) {
	tests := map[string]struct {
		network    string
		sendBuffer int
		framed     bool
		change     func(*socketOptions) // Linux doubles buffer sizes
	}{
		"default":        {"tcp", 0, true, func(o *socketOptions) { o.unsent = 32 << 10 }},
		"default, JSON":  {"tcp", 0, false, func(o *socketOptions) { o.unsent = 32 << 10 }},
		"fixed":          {"tcp", 20_000, true, func(o *socketOptions) { o.send, o.receive = 40_000, 80_000 }},
		"fixed, JSON":    {"tcp", 20_000, false, func(o *socketOptions) { o.unsent = 80_000 }},
		"negative":       {"tcp", -1, true, func(*socketOptions) {}},
		"negative, JSON": {"tcp", -1, false, func(*socketOptions) {}},
		"Unix, fixed":    {"unix", 20_000, true, func(o *socketOptions) { o.send, o.receive = 40_000, 80_000 }},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			plain, encrypted := dialSocket(t, test.network), dialSocket(t, test.network)
			for socket, c := range map[net.Conn]net.Conn{plain: plain, encrypted: tlsClient(encrypted, new(tls.Config))} {
				want := optionsOf(t, socket)
				test.change(&want)
				configureSocket(c, test.sendBuffer, test.framed)
				if got := optionsOf(t, socket); got != want {
					t.Errorf("%T: got %+v, want %+v", c, got, want)
				}
			}
		})
	}
}

func TestUnixSocketHasFixedBuffer(t *testing.T) {
	c := dialSocket(t, "unix")
	configureSocket(c, 0, true)
	if got := optionsOf(t, c).send; got != 2*unixSendBuffer {
		t.Errorf("send buffer of %d bytes, want %d", got, 2*unixSendBuffer)
	}
}

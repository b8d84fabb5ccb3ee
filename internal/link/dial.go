package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

// DialOptions say how to reach a URL. The zero value is ready to use.
type DialOptions struct {
	// Header is sent with the opening request: credentials, Origin.
	Header http.Header

	// TLS is the configuration for wss URLs; nil means the system's root certificates.
	// Dial does not change it. ServerName defaults to the host of the URL.
	TLS *tls.Config

	// NetDial opens the network connection below TLS. Nil: a net.Dialer does.
	NetDial func(ctx context.Context, network, addr string) (net.Conn, error)

	// ConnectTimeout bounds the network connection and the TLS handshake. Beyond that only ctx
	// bounds the wait for the server's answer: a host that is not there shows soon, and a
	// server may take its time to look at credentials. 0: ctx bounds it all.
	ConnectTimeout time.Duration

	// Names finds the addresses of hosts, unless NetDial is set: NetDial gets the name. Nil:
	// the system finds them as part of the dialing, and is less patient with each.
	Names *Names
}

// Dial opens a link to a ws or wss URL. ctx bounds the dialing, not the life of the link. If
// the host has several addresses, Dial tries them side by side, as [Race] does, until one of
// them answers with a websocket: another process may be well though the first hangs. The
// error names the URL. If the server did not answer with a websocket, the error wraps a
// *[StatusError]. Dial does not use proxies that the environment names.
func Dial(ctx context.Context, url string, opts DialOptions, cfg Config) (*Link, error) {
	addresses, err := opts.addresses(ctx, url)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", url, err)
	}
	if len(addresses) == 1 {
		return dialAt(ctx, url, addresses[0], opts, cfg)
	}
	var running sync.WaitGroup
	defer running.Wait() // the other attempts end when Race has returned
	l, winner, errs := Race(ctx, len(addresses), running.Go, func(ctx context.Context, i int) (*Link, error) {
		return dialAt(ctx, url, addresses[i], opts, cfg)
	}, func(l *Link) { l.Abort(errSpare) })
	if winner < 0 {
		return nil, errs
	}
	return l, nil
}

// addresses returns the addresses of the host of a URL. An empty one stands for the host
// itself, which is left to what opens the connection.
func (o *DialOptions) addresses(ctx context.Context, text string) ([]string, error) {
	if o.Names == nil || o.NetDial != nil {
		return []string{""}, nil
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, err
	}
	addresses, err := o.Names.Addresses(ctx, u.Hostname())
	if err == nil && len(addresses) == 0 {
		err = fmt.Errorf("the name %q has no address", u.Hostname())
	}
	return addresses, err
}

// dialBuffers has the write buffers of the links that nodes dial, most of which are idle. A client keeps the buffer
// of its one link: to borrow it costs an allocation for each write.
var dialBuffers sync.Pool

// dialAt is Dial for one address of the host.
func dialAt(ctx context.Context, url, address string, opts DialOptions, cfg Config) (*Link, error) {
	cfg = cfg.withDefaults()
	cfg.Compression = cfg.Compression && cfg.Framed == ""
	d := dialing{opts: opts, cfg: cfg, address: address}
	dialer := websocket.Dialer{
		NetDialContext:    d.open,
		NetDialTLSContext: d.openTLS,
		ReadBufferSize:    libraryRead,
		WriteBufferSize:   cfg.dialBuffer(),
		Subprotocols:      cfg.protocols(),
		EnableCompression: cfg.Compression,
	}
	if cfg.Framed != "" && !cfg.Lend {
		dialer.WriteBufferPool = &dialBuffers
	}
	ws, resp, err := dialer.DialContext(ctx, url, opts.Header)
	if d.unwatch != nil && !d.unwatch() && err == nil {
		err = context.Cause(ctx) // ctx ended between the server's answer and now
		_ = d.conn.Close()
	}
	if err != nil {
		return nil, dialError(ctx, url, resp, err)
	}
	return newLink(ws, d.conn, cfg), nil
}

func dialError(ctx context.Context, url string, resp *http.Response, err error) error {
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w (%w)", cause, err)
	}
	if !errors.Is(err, websocket.ErrBadHandshake) || resp == nil {
		return fmt.Errorf("dial %s: %w", url, err)
	}
	snippet, _ := io.ReadAll(io.LimitReader(resp.Body, 200)) // the websocket library has the body in memory
	return fmt.Errorf("dial %s: %w", url, &StatusError{Code: resp.StatusCode, Body: strings.TrimSpace(string(snippet)), err: err})
}

// dialing is the network side of one Dial.
type dialing struct {
	opts    DialOptions
	cfg     Config
	address string // of the host; empty: what opens the connection finds it
	conn    *conn
	unwatch func() bool
}

func (d *dialing) open(ctx context.Context, network, addr string) (net.Conn, error) {
	soon, cancel := d.soon(ctx)
	defer cancel()
	c, err := d.connect(soon, network, addr)
	if err != nil {
		return nil, err
	}
	return d.wrap(ctx, c), nil
}

// soon returns the context that bounds the connection.
func (d *dialing) soon(ctx context.Context) (context.Context, context.CancelFunc) {
	if d.opts.ConnectTimeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, d.opts.ConnectTimeout)
}

func (d *dialing) openTLS(ctx context.Context, network, addr string) (net.Conn, error) {
	soon, cancel := d.soon(ctx)
	defer cancel()
	c, err := d.connect(soon, network, addr)
	if err != nil {
		return nil, err
	}
	cfg := d.opts.TLS.Clone()
	if cfg == nil {
		cfg = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if cfg.ServerName == "" {
		if host, _, err := net.SplitHostPort(addr); err == nil {
			cfg.ServerName = host
		}
	}
	cfg.NextProtos = []string{"http/1.1"} // a server that chose h2 could not upgrade
	t := tls.Client(c, cfg)
	if err := t.HandshakeContext(soon); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return d.wrap(ctx, t), nil
}

func (d *dialing) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	if d.opts.NetDial != nil {
		return d.opts.NetDial(ctx, network, addr)
	}
	if d.address != "" {
		_, port, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		addr = net.JoinHostPort(d.address, port)
	}
	var nd net.Dialer
	return nd.DialContext(ctx, network, addr)
}

// wrap puts a conn under the websocket. From here on the websocket library watches the
// deadline of ctx but not its cancellation, so wrap does.
func (d *dialing) wrap(ctx context.Context, c net.Conn) *conn {
	d.conn = newConn(c, d.cfg.WriteTimeout)
	d.unwatch = context.AfterFunc(ctx, d.conn.interrupt)
	return d.conn
}

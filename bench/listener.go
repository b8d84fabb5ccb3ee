package main

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
)

// listen listens on a free port of this process's host.
func listen(ctx context.Context) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(hostIP(), "0"))
}

// background is a server that runs in a goroutine.
type background struct {
	stop  func()
	ended chan error
}

// inBackground runs serve until stop is called. ended is the error that serve
// returns then.
func inBackground(serve func() error, stop func(), ended error) *background {
	b := &background{stop, make(chan error, 1)}
	go func() {
		err := serve()
		if errors.Is(err, ended) {
			err = nil
		}
		b.ended <- err
	}()
	return b
}

// Close stops the server, and waits until it has ended.
func (b *background) Close() error {
	b.stop()
	return <-b.ended
}

// startHTTP serves h on a free port.
func startHTTP(ctx context.Context, h http.Handler) (address string, running io.Closer, err error) {
	l, err := listen(ctx)
	if err != nil {
		return "", nil, err
	}
	s := &http.Server{Handler: h} //nolint:gosec // timeouts would slow it down
	return l.Addr().String(), inBackground(func() error { return s.Serve(l) }, func() { _ = s.Close() }, http.ErrServerClosed), nil
}

// acceptor is a TCP server.
type acceptor struct {
	listener net.Listener
	serving  sync.WaitGroup
}

// accept starts a server that calls serve for each connection. serve returns
// when the client has closed the connection.
func accept(ctx context.Context, serve func(net.Conn)) (address string, running io.Closer, err error) {
	l, err := listen(ctx)
	if err != nil {
		return "", nil, err
	}
	a := &acceptor{listener: l}
	a.serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return // the listener was closed
			}
			a.serving.Go(func() {
				defer conn.Close()
				serve(conn)
			})
		}
	})
	return l.Addr().String(), a, nil
}

// dial connects to an acceptor. Close the connection before the acceptor.
func dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// Close stops accepting, and waits until all connections have ended.
func (a *acceptor) Close() error {
	err := a.listener.Close()
	a.serving.Wait()
	return err
}

// closers closes what was opened, in reverse order.
type closers []io.Closer

// Close closes all, also if some fail.
func (c closers) Close() error {
	var errs []error
	for _, one := range slices.Backward(c) {
		errs = append(errs, one.Close())
	}
	return errors.Join(errs...)
}

// closeInto is for a defer in functions that open several things: it adds the
// errors of closing to err.
func (c *closers) closeInto(err *error) { *err = errors.Join(*err, c.Close()) }

// closedBecause closes something that is of no use after a failure, and returns
// both errors.
func closedBecause(err error, c io.Closer) error { return errors.Join(err, c.Close()) }

// closing is a function that is an io.Closer.
type closing func() error

// Close implements io.Closer.
func (c closing) Close() error { return c() }

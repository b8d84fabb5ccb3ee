//go:build unix

package link_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/link"
)

// patient is the configuration of a link that no timeout ends, so a blocked reader hangs the test.
var patient = link.Config{WriteTimeout: -1, PingInterval: -1}

func TestTLSFastPaths(t *testing.T) {
	for name, test := range map[string]struct {
		mounted        bool
		configure      func(*tls.Config)
		server, client bool
	}{
		"TLS 1.3":       {false, func(*tls.Config) {}, true, true},
		"TLS 1.2":       {false, func(c *tls.Config) { c.MaxVersion = tls.VersionTLS12 }, true, true},
		"mounted":       {true, func(*tls.Config) {}, false, true},
		"renegotiation": {false, func(c *tls.Config) { c.Renegotiation = tls.RenegotiateOnceAsClient }, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			var sent, received link.Traffic
			h := newTLSHost(t, link.Config{Traffic: &received}, test.mounted)
			test.configure(h.tls)
			server, client := h.link(t, link.Config{Traffic: &sent, MayPark: func() bool { return true }})
			if inline, _ := server.FastPaths(); inline != test.server {
				t.Errorf("server: inline writes %t, want %t", inline, test.server)
			}
			if inline, reads := client.FastPaths(); inline != test.client || reads != test.client {
				t.Errorf("client: inline writes %t, caller reads %t; want %t", inline, reads, test.client)
			}
			box := newInbox()
			serve(t, server, handler(func(kind link.Kind, data []byte) { _ = server.TrySend(kind, data) }))
			serve(t, client, box)
			for _, size := range []int{0, 100, 16_000, 40_000, 1 << 20, 1} {
				want := strings.Repeat("x", size)
				check(t, client.Send(t.Context(), link.Text, []byte(want), nil))
				if got := box.next(t); got.Data != want {
					t.Fatalf("got %v, want %d bytes", got, size)
				}
			}
			_, out := sent.Bytes()
			if in, _ := received.Bytes(); in != out {
				t.Errorf("the client counted %d bytes of plaintext, the server %d", out, in)
			}
			check(t, client.Close(link.StatusNormal, ""))
		})
	}
}

func numbered(i int) string { return fmt.Sprintf("%05000d", i) }

// fillSocket sends numbered messages to a peer that does not read. It returns their number
// once an inline write has been left to the background flusher and messages wait behind it.
func fillSocket(t *testing.T, l *link.Link, from int) (to int) {
	t.Helper()
	for to = from; l.Queued() < 2<<20; to++ {
		check(t, l.Send(t.Context(), link.Text, []byte(numbered(to)), nil))
	}
	return to
}

// TestTLSFullSocket alternates between inline and background writes. A lost, repeated or
// reordered byte would fail decryption.
func TestTLSFullSocket(t *testing.T) {
	server, peer := newTLSPeer(t, newTLSHost(t, patient, false))
	box := newInbox()
	serve(t, server, box)
	next := 0
	for range 3 {
		end := fillSocket(t, server, next)
		// The reader must respond to the update although the flusher is blocked.
		check(t, peer.send(peer.keyUpdate(), peer.message("after the update")))
		if got := box.next(t); got.Data != "after the update" {
			t.Fatalf("got %v, want Data %q", got, "after the update")
		}
		for ; next < end; next++ {
			peer.expect(numbered(next))
		}
		for server.Flushing() {
			runtime.Gosched()
		}
		check(t, server.Send(t.Context(), link.Text, []byte("inline"), nil))
		peer.expect("inline")
	}
}

func TestTLSWriteTimeout(t *testing.T) {
	server, _ := newTLSPeer(t, newTLSHost(t, link.Config{WriteTimeout: 20 * time.Millisecond, QueueBytes: 64 << 10}, false))
	ended := serve(t, server, newInbox())
	var err error
	for err == nil {
		err = server.Send(t.Context(), link.Text, []byte(numbered(0)), nil)
		if queued := server.Queued(); queued > 64<<10 {
			t.Fatalf("%d bytes are queued", queued)
		}
	}
	if cause := <-ended; !errors.Is(cause, link.ErrWriteTimeout) || !errors.Is(err, link.ErrClosed) {
		t.Errorf("the link ended with %v, and Send with %v", cause, err)
	}
}

// TestTLSKeyUpdateAfterIdle checks that the deadline of an earlier write does not fail the
// response to a key update.
func TestTLSKeyUpdateAfterIdle(t *testing.T) {
	for name, mounted := range map[string]bool{"own listener": false, "mounted": true} {
		t.Run(name, func(t *testing.T) {
			server, peer := newTLSPeer(t, newTLSHost(t, patient, mounted))
			server.ExpireWriteDeadline()
			serve(t, server, handler(func(kind link.Kind, data []byte) { _ = server.TrySend(kind, data) }))
			for i := range 3 {
				check(t, peer.send(peer.keyUpdate(), peer.message(fmt.Sprint(i))))
				peer.expect(fmt.Sprint(i))
			}
		})
	}
}

func TestTLSKeyUpdatesAreBounded(t *testing.T) {
	server, peer := newTLSPeer(t, newTLSHost(t, patient, false))
	ended := serve(t, server, handler(func(link.Kind, []byte) { server.SkipHeartbeat() })) // it would flush the updates
	for range 3000 {
		if peer.send(peer.keyUpdate(), peer.message("")) != nil {
			break
		}
	}
	if err := <-ended; !errors.Is(err, link.ErrKeyUpdates) {
		t.Errorf("the link ended with %v", err)
	}
}

// TestTLSBatchesRecords checks that requests that arrive together get their responses in one
// record, even if each came in its own, and that a partial record does not hold them back.
func TestTLSBatchesRecords(t *testing.T) {
	server, peer := newTLSPeer(t, newTLSHost(t, patient, false))
	serve(t, server, handler(func(kind link.Kind, data []byte) { _ = server.TrySend(kind, data) }))
	a, b, c := peer.message("a"), peer.message("b"), peer.message("c")
	check(t, peer.send(a, b, c[:10]))
	record := make([]byte, 100)
	if n, err := peer.Read(record); err != nil || string(record[:n]) != "\x81\x01a\x81\x01b" {
		t.Fatalf("got %q, %v", record[:n], err)
	}
	check(t, peer.send(c[10:]))
	peer.expect("c")
}

// TestTLSInterruptedRecord interrupts a read at every byte of a key update and a message, as
// a canceled caller does.
func TestTLSInterruptedRecord(t *testing.T) {
	server, peer := newTLSPeer(t, newTLSHost(t, patient, false))
	records := append(peer.keyUpdate(), peer.message("whole")...)
	for i := range len(records) - 1 {
		check(t, peer.send(records[i:i+1]))
		if server.ReadWithin(time.Millisecond) {
			t.Fatalf("read a message from %d of %d bytes", i+1, len(records))
		}
	}
	check(t, peer.send(records[len(records)-1:]))
	box := newInbox()
	serve(t, server, box)
	if got := box.next(t); got.Data != "whole" {
		t.Errorf("got %v, want Data %q", got, "whole")
	}
}

func TestTLSCloseNotify(t *testing.T) {
	server, peer := newTLSPeer(t, newTLSHost(t, patient, false))
	box := newInbox()
	ended := serve(t, server, box)
	check(t, peer.send(peer.message("last"), peer.record(alertRecord, 1, 0)))
	if got := box.next(t); got.Data != "last" {
		t.Errorf("got %v, want Data %q", got, "last")
	}
	if err := <-ended; !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the link ended with %v", err)
	}
}

func TestTLSAlert(t *testing.T) {
	for name, full := range map[string]bool{"sent": false, "socket is full": true} {
		t.Run(name, func(t *testing.T) {
			server, peer := newTLSPeer(t, newTLSHost(t, patient, false))
			ended := serve(t, server, newInbox())
			if full {
				fillSocket(t, server, 0)
			}
			corrupt := peer.message("corrupt")
			corrupt[len(corrupt)-1]++
			check(t, peer.send(corrupt))
			if err := <-ended; !strings.Contains(err.Error(), "bad record MAC") {
				t.Errorf("the link ended with %v", err)
			}
			if full {
				return
			}
			if _, _, err := peer.ws.ReadMessage(); err == nil || !strings.Contains(err.Error(), "remote error: tls: bad record MAC") {
				t.Errorf("the peer got %v", err)
			}
		})
	}
}

package link_test

import (
	"encoding/binary"
	"testing"

	"github.com/mpreg/mpreg/internal/link"
)

// maskedSizes are frame sizes around the limits within which a link unmasks messages itself.
var maskedSizes = []int{32<<10 - 4, 32<<10 - 3, 40_001, 40_002, 64<<10 - 4, 64<<10 - 3, 5}

func TestMaskedWrite(t *testing.T) {
	cfg := link.Config{Framed: framed}
	server, client := newHost(t, cfg, false).link(t, cfg)
	got := newInbox()
	serve(t, server, got)
	serve(t, client, newInbox())
	for n, size := range maskedSizes {
		if err := client.Send(t.Context(), link.Frame, []byte(frameOf(n, size)), nil); err != nil {
			t.Fatal(err)
		}
	}
	for n, size := range maskedSizes {
		if r := got.next(t); r.Data != frameOf(n, size) {
			t.Errorf("frame of %d bytes: got %v", size, r)
		}
	}
}

// TestMaskedRead sends messages that were masked independently. The last is cut short.
func TestMaskedRead(t *testing.T) {
	server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, false))
	got := newInbox()
	ended := serve(t, server, got)
	message := func(n, size int) []byte {
		return frame(fin|opBinary, append(binary.AppendUvarint(nil, uint64(size)), frameOf(n, size)...))
	}
	for n, size := range maskedSizes {
		if _, err := peer.NetConn().Write(message(n, size)); err != nil {
			t.Fatal(err)
		}
		if r := got.next(t); r.Data != frameOf(n, size) {
			t.Errorf("frame of %d bytes: got %v", size, r)
		}
	}
	if _, err := peer.NetConn().Write(message(0, 40_000)[:39_000]); err != nil {
		t.Fatal(err)
	}
	_ = peer.Close()
	if err := <-ended; err == nil || got.len() > 0 {
		t.Errorf("after a truncated message: error %v, and %d messages", err, got.len())
	}
}

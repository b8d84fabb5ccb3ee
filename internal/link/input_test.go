package link_test

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/link"
)

// TestSplitReads splits a sequence of websocket frames at arbitrary points. The reader must
// resume at each.
func TestSplitReads(t *testing.T) {
	h := newHost(t, link.Config{Compression: true}, true)
	rapid.Check(t, func(rt *rapid.T) {
		server, peer := h.peer(t, true)
		box := newInbox()
		ended := serve(t, server, box)
		discard(t, peer)
		var sent []byte
		var want []received
		for i := range rapid.IntRange(1, 12).Draw(rt, "frames") {
			size := rapid.OneOf(rapid.IntRange(0, 300), rapid.SampledFrom([]int{4080, 16370, 16384, 70_000})).Draw(rt, "size")
			data := bytes.Repeat([]byte{byte('a' + i)}, size)
			kind, code := link.Text, byte(opText)
			if rapid.Bool().Draw(rt, "binary") {
				kind, code = link.Binary, opBinary
			}
			switch rapid.SampledFrom([]string{"plain", "plain", "fragments", "compressed", "ping", "pong"}).Draw(rt, "form") {
			case "plain":
				sent = append(sent, frame(fin|code, data)...)
			case "fragments":
				sent = append(sent, frame(code, data[:size/2])...)
				sent = append(sent, frame(fin|opPing, []byte("?"))...)
				sent = append(sent, frame(fin|opContinue, data[size/2:])...)
			case "compressed":
				sent = append(sent, frame(fin|rsv1|code, deflate(t, bytes.NewReader(data)))...)
			case "ping":
				sent = append(sent, frame(fin|opPing, data[:min(size, 125)])...)
				continue
			case "pong":
				sent = append(sent, frame(fin|opPong, data[:min(size, 125)])...)
				continue
			}
			want = append(want, received{Kind: kind, Data: string(data)})
		}
		for len(sent) > 0 {
			n := min(len(sent), rapid.OneOf(rapid.IntRange(1, 20), rapid.IntRange(1, 100_000)).Draw(rt, "piece"))
			if _, err := peer.NetConn().Write(sent[:n]); err != nil {
				rt.Fatal(err)
			}
			sent = sent[n:]
		}
		for i, w := range want {
			if got := box.next(t); got != w {
				rt.Fatalf("message %d: got %s, want %s", i, got, w)
			}
		}
		_ = peer.Close()
		<-ended
	})
}

package link_test

import (
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/link"
)

func TestTrafficSumsOpenAndEndedLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const frame, mask = 2 + 100, 4
		var traffic link.Traffic
		h := newHost(t, link.Config{Traffic: &traffic}, true)
		for i := range int64(3) {
			server, client := h.link(t, link.Config{})
			ended := serve(t, server, handler(func(kind link.Kind, data []byte) { _ = server.TrySend(kind, data) }))
			box := newInbox()
			serve(t, client, box)
			check(t, client.Send(t.Context(), link.Binary, make([]byte, 100), nil))
			box.next(t)
			if i == 1 {
				server.Abort(nil)
				<-ended
			}
			synctest.Wait()
			wantIn, wantOut := (i+1)*(frame+mask), (i+1)*frame
			if in, out := traffic.Bytes(); in != wantIn || out != wantOut {
				t.Errorf("after %d links: %d bytes in and %d out, want %d and %d", i+1, in, out, wantIn, wantOut)
			}
		}
	})
}

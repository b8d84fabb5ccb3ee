package link

import (
	"net/http"
	"testing"
)

// TestCompressionParameters: an offer is accepted only if all its parameters are supported.
func TestCompressionParameters(t *testing.T) {
	for offer, want := range map[string]bool{
		"":                   false,
		"permessage-deflate": true,
		"permessage-deflate; client_max_window_bits":                                true, // browsers
		"permessage-deflate; client_max_window_bits=12 ;server_no_context_takeover": true,
		"permessage-deflate; server_max_window_bits=10":                             false,
		"permessage-deflate; made_up":                                               false,
		"permessage-deflate; server_max_window_bits=10, permessage-deflate":         true,
		"x-webkit-deflate-frame":                                                    false,
	} {
		if got := offersDeflate(http.Header{"Sec-Websocket-Extensions": {offer}}); got != want {
			t.Errorf("%q: got %v, want %v", offer, got, want)
		}
	}
}

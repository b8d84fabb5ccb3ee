package wire_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

// Errors name a tag as docs/protocol does.
func TestErrorsNameRequestTags(t *testing.T) {
	// call returns the body of a CALL of "f", without a timeout, that has count tags.
	call := func(count byte, tags ...byte) []byte {
		body := append([]byte{0, 0, 1, 'f', 0, 0, count}, tags...)
		return append(body, 1, 0, 0)
	}
	const lease, commandOptions, mayHaveRun = 13, 14, 17
	for want, body := range map[string][]byte{
		`malformed CALL frame: field "lease" is truncated`:            call(1, lease, 1, 1),
		`malformed CALL frame: field "command_options" is duplicated`: call(2, commandOptions, 1, 0, commandOptions, 1, 0),
		`malformed CALL frame: field "may_have_run" is duplicated`:    call(2, mayHaveRun, 0, mayHaveRun, 0),
	} {
		_, err := wire.DecodeFrameRequest(wire.FrameHeader{Kind: wire.KindCall, ID: 1}, body, nil)
		if got := wireError(t, err).Message; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

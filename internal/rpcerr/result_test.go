package rpcerr_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

func TestWorkerErrorIsAboutResult(t *testing.T) {
	for _, test := range []struct {
		name    string
		details map[string]any
		want    bool
	}{
		{"large result", map[string]any{"limit": "message_bytes"}, true},
		{"large argument of a nested call", map[string]any{"limit": "message_bytes", "executed": "no"}, false},
		{"the function's own limit", map[string]any{"limit": "photo_bytes"}, false},
	} {
		reported := &rpcerr.Error{Code: rpcerr.ResourceExhausted}
		reported.SetWireDetails(test.details)
		if got := rpcerr.FromWorker(reported).IsAboutResult(); got != test.want {
			t.Errorf("%s: got %t, want %t", test.name, got, test.want)
		}
	}
}

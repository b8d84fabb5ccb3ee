package redact_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/redact"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

func TestQuery(t *testing.T) {
	for text, want := range map[string]string{
		"":                        "",
		"ws://a:1/path":           "ws://a:1/path",
		"ws://a?":                 "ws://a?",
		"dns+wss://a/?key=se?ret": "dns+wss://a/?…",
	} {
		if got := redact.Query(text); got != want {
			t.Errorf("Query(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestHiddenDoesNotAllocate(t *testing.T) {
	m := map[string]string{"a": "b"}
	var hidden redact.Hidden
	if hidden.Map() != nil {
		t.Error("the zero Hidden holds a map")
	}
	allocations := allocs.PerRun(t, 10, func() {
		hidden = redact.Hide(m)
		m = hidden.Map()
	})
	if allocations != 0 || m["a"] != "b" {
		t.Errorf("got %v after %v allocations", m, allocations)
	}
}

package gofunc_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/mpreg/mpreg/internal/gofunc"
)

func fingerprint(t *testing.T, fn any) uint32 {
	t.Helper()
	f, err := gofunc.New(fn, nil)
	if err != nil {
		t.Fatal(err)
	}
	return f.Fingerprint()
}

func TestFingerprintsDiffer(t *testing.T) {
	versions := map[string]func() any{
		"original":   func() any { type T struct{ A int }; return func(T) {} },
		"new field":  func() any { type T struct{ A, B int }; return func(T) {} },
		"renamed":    func() any { type T struct{ B int }; return func(T) {} },
		"field type": func() any { type T struct{ A string }; return func(T) {} },
		"tag": func() any {
			type T struct {
				A int `json:",string"`
			}
			return func(T) {}
		},
		"named int":    func() any { type T int; return func(T) {} },
		"named string": func() any { type T string; return func(T) {} },
		"array":        func() any { type T [2]int; return func(T) {} },
		"longer array": func() any { type T [3]int; return func(T) {} },
		"nested": func() any {
			type U struct{ A int }
			type T struct{ M map[string][]*U }
			return func(T) {}
		},
		"nested field type": func() any {
			type U struct{ A bool }
			type T struct{ M map[string][]*U }
			return func(T) {}
		},
		"recursive": func() any { type T struct{ A *T }; return func(T) {} },
	}
	seen := make(map[uint32]string)
	for name, version := range versions {
		sum := fingerprint(t, version())
		if other, ok := seen[sum]; ok {
			t.Errorf("%q and %q have the same fingerprint", name, other)
		}
		seen[sum] = name
	}
}

// TestFingerprintIgnoresWhatCallersCannotSend: the context, the result and unsent fields do not
// affect which arguments a function accepts.
func TestFingerprintIgnoresWhatCallersCannotSend(t *testing.T) {
	before := func() any { type T struct{ A int }; return func(T) {} }
	after := func() any {
		type T struct {
			A     int
			Cache []int `json:"-"`
		}
		return func(context.Context, T) (int, error) { return 0, nil }
	}
	if a, b := fingerprint(t, before()), fingerprint(t, after()); a != b {
		t.Errorf("got %#x and %#x", a, b)
	}
}

// Go 1.27 has renamed the type behind json.RawMessage. Nodes must agree on a function whichever Go built them.
func TestFingerprintIgnoresGoVersion(t *testing.T) {
	const released = 36997615
	if got := fingerprint(t, func(json.RawMessage) {}); got != released {
		t.Errorf("got the fingerprint %d, want %d", got, uint32(released))
	}
}

package mpreg_test

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// keepsInput breaks the contract of its interfaces, as some application types do.
type keepsInput struct{ data []byte }

func (k *keepsInput) UnmarshalJSON(data []byte) error { k.data = data; return nil }
func (k *keepsInput) UnmarshalCBOR(data []byte) error { k.data = data; return nil }

// TestResultsOutliveLaterCalls checks that a client reuses the memory of a response only if no result refers to it.
func TestResultsOutliveLaterCalls(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	text := strings.Repeat("a", 100)
	type parts struct {
		Text  string
		Bytes []byte
		Tree  any
	}
	want := parts{text, []byte(text), map[string]any{text: []any{text}}}
	for name, c := range codecs {
		t.Run(name, func(t *testing.T) {
			client := nodetest.Connect(t, s.URL(), mpreg.WithCodec(c))
			echoed[string](t, client, strings.Repeat("b", 800)) // leaves memory for the next response
			copied := echoed[parts](t, client, want)
			blob := echoed[[]byte](t, client, []byte(text))
			value := echoed[mpreg.Value](t, client, text)
			values := echoed[[]mpreg.Value](t, client, []string{text})
			kept := echoed[keepsInput](t, client, text)
			untyped, err := client.Call(t.Context(), "echo", text)
			testkit.Must(t, err)
			for range 10 {
				echoed[string](t, client, strings.Repeat("b", 100))
			}
			if !reflect.DeepEqual(copied, want) {
				t.Errorf("the struct has become %v", copied)
			}
			for what, data := range map[string][]byte{
				"byte slice": blob, "Value": value.Bytes(), "nested Value": values[0].Bytes(),
				"unmarshaler's input": kept.data, "result of Client.Call": untyped.Bytes(),
			} {
				if !bytes.Contains(data, []byte(text)) {
					t.Errorf("the %s has become %q", what, data)
				}
			}
		})
	}
}

// echoed returns what the node's echo function makes of arg.
func echoed[T any](t *testing.T, c *mpreg.Client, arg any) T {
	t.Helper()
	result, err := mpreg.Call[T](t.Context(), c, "echo", arg)
	testkit.Must(t, err)
	return result
}

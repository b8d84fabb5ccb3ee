package wire_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// vector is one entry of the files in testdata, which are cited in
// docs/protocol and written so that other implementations can read them.
type vector struct {
	Name    string          `json:"name"`
	Message text            `json:"message"`
	Decoded json.RawMessage `json:"decoded"` // values are strings of their JSON text
	Written text            `json:"written"` // expected re-encoding
	Error   *expectedError  `json:"error"`

	Role string `json:"role"` // in head.json, like U
	U    string `json:"u"`
}

type expectedError struct {
	Code    rpcerr.Code    `json:"code"`
	Says    []string       `json:"says"`    // parts of the message
	Details map[string]any `json:"details"` // all of them, if there are any
}

// text is a message, embedded as JSON or, if it is malformed or its whitespace matters, as
// a string.
type text string

func (m *text) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		return json.Unmarshal(data, (*string)(m))
	}
	*m = text(data)
	return nil
}

func (v vector) name() string { return v.Name }

// vectors loads a testdata file and rejects fields that V does not have.
func vectors[V any](tb testing.TB, file string) []V {
	tb.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", file))
	if err != nil {
		tb.Fatal(err)
	}
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var list []V
	if err := dec.Decode(&list); err != nil {
		tb.Fatalf("%s: %v", file, err)
	}
	return list
}

// equal compares values by codec and bytes, and treats nil as empty.
var equal = cmp.Options{
	cmpopts.EquateEmpty(),
	cmpopts.IgnoreFields(wire.Request{}, "Ignored"), // an error for the sender, and no part of the message
	cmp.Transformer("value", func(v codec.Value) string {
		if l := wire.LeaseOf(v); l != nil {
			return fmt.Sprintf("lease %+v", *l)
		}
		if wire.InputOf(v) != nil {
			return "an input stream"
		}
		return v.Codec().Name() + " " + string(v.Bytes())
	}),
}

func raw(s string) codec.Value { return codec.Raw(codec.JSON{}, []byte(s)) }

func raws(texts map[string]string) map[string]codec.Value {
	values := make(map[string]codec.Value, len(texts))
	for key, s := range texts {
		values[key] = raw(s)
	}
	return values
}

// run decodes each message in file and compares it with want(decoded).
func run[T any](t *testing.T, file string, decode func([]byte) (T, error),
	want func(*testing.T, []byte) T, written func(T) ([]byte, error),
) {
	eachVector(t, file, func(t *testing.T, v vector) {
		message := []byte(v.Message)
		got, err := decode(message)
		if string(message) != string(v.Message) {
			t.Fatal("decoding changed the message")
		}
		if v.Error != nil {
			checkError(t, v.Error, err)
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want(t, v.Decoded), got, equal); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		if v.Written == "" {
			return
		}
		out, err := written(got)
		if err != nil {
			t.Fatal(err)
		}
		checkMessage(t, string(v.Written), string(out))
	})
}

// eachVector runs a test with each vector of a file.
func eachVector[V interface{ name() string }](t *testing.T, file string, test func(t *testing.T, v V)) {
	t.Helper()
	for _, v := range vectors[V](t, file) {
		t.Run(v.name(), func(t *testing.T) { test(t, v) })
	}
}

func checkMessage(t *testing.T, want, got string) {
	t.Helper()
	if got != want {
		t.Errorf("written:\n got %s\nwant %s", got, want)
	}
}

func checkError(t *testing.T, want *expectedError, err error) {
	t.Helper()
	e, ok := errors.AsType[*rpcerr.Error](err)
	if !ok {
		t.Fatalf("want a *rpcerr.Error with code %d, got %v", want.Code, err)
	}
	if e.Code != want.Code {
		t.Errorf("code %d, want %d: %s", e.Code, want.Code, e.Message)
	}
	for _, part := range want.Says {
		if !strings.Contains(e.Message, part) {
			t.Errorf("want %q in %q", part, e.Message)
		}
	}
	checkNoGoTerms(t, e)
	if want.Details == nil && e.Code != rpcerr.ResourceExhausted {
		return
	}
	rejection := *e
	rejection.ExecutedOmitted = true // the vectors list it only if the decoder knows it
	got, err := json.Marshal(rejection.WireDetails())
	if err != nil {
		t.Fatal(err)
	}
	var details map[string]any
	if err := json.Unmarshal(got, &details); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want.Details, details); diff != "" {
		t.Errorf("details (-want +got):\n%s", diff)
	}
}

// checkNoGoTerms fails if an error message leaks Go terminology.
func checkNoGoTerms(tb testing.TB, e *rpcerr.Error) {
	tb.Helper()
	for _, word := range []string{"wire.", "codec.", "json:", "Go ", "struct", "map[", "[]string", ".go", "Unmarshal", "goroutine"} {
		if strings.Contains(e.Message, word) {
			tb.Errorf("%q in %q", word, e.Message)
		}
	}
}

// load decodes a vector's expected value and rejects unknown fields.
func load[T any](t *testing.T, data []byte) T {
	t.Helper()
	var form T
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&form); err != nil {
		t.Fatal(err)
	}
	return form
}

package mpreg_test

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestMisplacedCommands: a command means its result within its request only.
func TestMisplacedCommands(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	c := s.Client()
	r := mpreg.NewRequest()
	cmd := r.Add("echo", 1)
	for _, arg := range []any{cmd, *cmd, cmd.Field("x"), []any{cmd}} {
		if _, err := c.Call(t.Context(), "echo", arg); !errors.Is(err, mpreg.InvalidArgument) {
			t.Errorf("%T: got %v, want invalid_argument", arg, err)
		}
	}
	r.Add("echo", *cmd).Named("copy")
	resp, err := c.Do(t.Context(), r)
	testkit.Must(t, err)
	if got := string(resp.Results["copy"].Bytes()); got != "1" {
		t.Errorf("a copy of a command: %s", got)
	}
	if _, err := c.Do(t.Context(), nil); !errors.Is(err, mpreg.InvalidRequest) {
		t.Errorf("no request: %v", err)
	}
	if _, err := c.Do(t.Context(), mpreg.NewRequest().Return(nil)); err == nil {
		t.Error("no command: no error")
	}
	c.With(nil)
	_, _ = mpreg.NewServer(mpreg.Config{}, nil)
}

// TestValueOfLaterCommand: a command added after Do has no result.
func TestValueOfLaterCommand(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	r := mpreg.NewRequest()
	r.Add("echo", 1)
	resp, err := s.Client().Do(t.Context(), r)
	testkit.Must(t, err)
	if _, err := mpreg.Get[int](resp, r.Add("echo", 2)); !errors.Is(err, mpreg.NotFound) {
		t.Errorf("got %v, want not_found", err)
	}
}

// TestRequestAsJSON: a request that was built, written and read again gives the same results.
func TestRequestAsJSON(t *testing.T) {
	c := nodetest.Serve(t, mpreg.Config{}).Client()
	r := mpreg.NewRequest()
	first := r.Add("echo", map[string]any{"a/b": []int{1, 2}}).Named("first")
	r.Add("echos", first.Field("a/b", 1), first, "first").Named("out").At()
	r.Return(first)
	message, err := json.Marshal(r)
	testkit.Must(t, err)
	want := `{"role":"rpc","cmds":[{"name":"first","fun":"echo","args":[{"a/b":[1,2]}]},` +
		`{"name":"out","fun":"echos","args":[null,null,"first"],"refs":{"/args/0":["first","a/b","1"],"/args/1":["first"]}}],` +
		`"refs":"explicit","return":["first"]}`
	if string(message) != want {
		t.Errorf("got  %s\nwant %s", message, want)
	}
	read, err := mpreg.ParseRequest(message)
	testkit.Must(t, err)
	for name, request := range map[string]*mpreg.Request{"built": r, "read": read} {
		resp, err := c.Do(t.Context(), request)
		testkit.Must(t, err)
		if got := resp.Results["out"].String(); got != `[2,{"a/b":[1,2]},"first"]` || len(resp.Results) != 2 {
			t.Errorf("%s: %s, %d results", name, got, len(resp.Results))
		}
	}
	unsendable := mpreg.NewRequest()
	unsendable.Add("echo", math.NaN())
	var e *mpreg.Error
	if _, err := unsendable.MarshalJSON(); !errors.As(err, &e) || e.Code != mpreg.InvalidArgument || e.Executed != mpreg.ExecutedNo {
		t.Errorf("NaN: %v", err)
	}
}

// gobs is a codec of an application. It does not ask a value how it is written as JSON.
type gobs struct{}

func (gobs) Name() string { return "gob" }

func (gobs) Append(dst []byte, v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return append(dst, b.Bytes()...), err
}

func (gobs) Decode(data []byte, v any) error { return gob.NewDecoder(bytes.NewReader(data)).Decode(v) }

// careless is a codec that writes what it does not know as an empty object.
type careless struct{ codec.JSON }

func (careless) Name() string { return "careless" }

func (careless) Append(dst []byte, v any) ([]byte, error) {
	switch v.(type) {
	case *mpreg.Command, *mpreg.Ref:
		return append(dst, "{}"...), nil
	}
	return codec.JSON{}.Append(dst, v)
}

// TestReferencesInOwnCodec: a command is an argument of another one whatever codec its
// client has.
func TestReferencesInOwnCodec(t *testing.T) {
	for _, own := range []codec.Codec{gobs{}, careless{}, codec.CBOR{}, codec.JSON{}} {
		t.Run(own.Name(), func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithCodec(own))
			testkit.Must(t, s.Register("inc", func(n int) int { return n + 1 }))
			testkit.Must(t, s.Register("sum", func(list []int, o struct{ And int }) int { return list[0] + list[1] + o.And }))
			c := nodetest.Connect(t, s.URL(), mpreg.WithCodec(own))
			r := mpreg.NewRequest()
			one := r.Add("inc", 0)
			two := r.Add("inc", one)
			last, want := r.Add("sum", []int{2, 10}, mpreg.Kwargs{"And": two}), 14
			if own != (gobs{}) { // gob can't decode a result that becomes a part of an argument
				last, want = r.Add("sum", []any{two, 10}, mpreg.Kwargs{"And": last}), 26
			}
			resp, err := c.Do(t.Context(), r)
			testkit.Must(t, err)
			if got, err := mpreg.Get[int](resp, last); got != want || err != nil {
				t.Errorf("got %d, %v, want %d", got, err, want)
			}
			other := mpreg.NewRequest()
			other.Add("inc", one)
			if _, err := c.Do(t.Context(), other); !errors.Is(err, mpreg.InvalidRequest) {
				t.Errorf("a command of another request: %v", err)
			}
		})
	}
}

// TestArgumentsBesideReferences: the codec of the client encodes the arguments that have no
// command in them.
func TestArgumentsBesideReferences(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("types", func(a, b any) string { return fmt.Sprintf("%T %T", a, b) }))
	c := nodetest.Connect(t, s.URL(), mpreg.WithCodec(codec.CBOR{}))
	r := mpreg.NewRequest()
	last := r.Add("types", []byte("raw"), r.Add("echo", 1.5))
	resp, err := c.Do(t.Context(), r)
	testkit.Must(t, err)
	if got, err := mpreg.Get[string](resp, last); got != "[]uint8 float64" || err != nil {
		t.Errorf("got %s, %v; want %q", got, err, "[]uint8 float64")
	}
}

// TestWithinArgumentWithReference: what stands in the same argument as a command arrives as it does
// without one, also in the codec of an application.
func TestWithinArgumentWithReference(t *testing.T) {
	for _, own := range []codec.Codec{codec.CBOR{}, careless{}} {
		s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithCodec(own))
		testkit.Must(t, s.Register("show", func(v any) string { return fmt.Sprintf("%#v", v) }))
		c := nodetest.Connect(t, s.URL(), mpreg.WithCodec(own))
		r := mpreg.NewRequest()
		number := r.Add("echo", map[string][]int{"a/b": {7, 8}})
		shown := r.Add("show", []any{[]byte("raw"), number.Field("a/b", 1), math.Inf(1), "null", map[int]any{5: number.Field("a/b", 0)}})
		resp, err := c.Do(t.Context(), r)
		testkit.Must(t, err)
		want := `[]interface {}{[]uint8{0x72, 0x61, 0x77}, 8, +Inf, "null", map[interface {}]interface {}{5:7}}`
		if got, err := mpreg.Get[string](resp, shown); got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %v", own.Name(), got, err, want)
		}
	}
}

// TestArgumentsThatWouldArriveEmpty: a request refuses the arguments that a call refuses.
func TestArgumentsThatWouldArriveEmpty(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		client := nodetest.Connect(t, s.URL(), mpreg.WithCodec(c))
		lost := new(atomic.Int64)
		lost.Store(5)
		for _, arg := range []any{"\xff", lost} {
			r := mpreg.NewRequest()
			r.Add("echos", arg, r.Add("echo", 1))
			if _, err := client.Do(t.Context(), r); !errors.Is(err, mpreg.InvalidArgument) {
				t.Errorf("%s, %T: got %v; want invalid_argument", c.Name(), arg, err)
			}
		}
	}
}

// TestForwardedValueKeepsBytes: a Value that a function passes on arrives as the bytes that it is, whatever the
// codec of the node's own client: in a call, and beside a command.
func TestForwardedValueKeepsBytes(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	show := func(v any, _ ...int) string { return fmt.Sprintf("%#v", v) }
	testkit.Must(t, s.Register("show", show))
	testkit.Must(t, s.Register("call", func(ctx context.Context, v mpreg.Value) (mpreg.Value, error) {
		return mpreg.FromContext(ctx).Call(ctx, "show", v)
	}))
	testkit.Must(t, s.Register("do", func(ctx context.Context, v mpreg.Value) (string, error) {
		r := mpreg.NewRequest()
		shown := r.Add("show", v, r.Add("echo", 1))
		resp, err := mpreg.FromContext(ctx).Do(ctx, r)
		if err != nil {
			return "", err
		}
		return mpreg.Get[string](resp, shown)
	}))
	c := nodetest.Connect(t, s.URL(), mpreg.WithCodec(codec.CBOR{}))
	for _, v := range []any{[]byte("abc"), math.Inf(1)} {
		for _, by := range []string{"call", "do"} {
			if got, err := mpreg.Call[string](t.Context(), c, by, v); got != show(v) || err != nil {
				t.Errorf("%v by %s: got %s, %v", v, by, got, err)
			}
		}
	}
}

// TestTextLikeReference: a text that looks as if it stood for a command is a text, also while
// another goroutine encodes a command.
func TestTextLikeReference(t *testing.T) {
	const text = "\x00mpreg-ref:1:c0"
	s := nodetest.Serve(t, mpreg.Config{})
	other := mpreg.NewRequest().Add("echo", 1)
	argument := whileEncoded{text, other}
	if got, err := mpreg.Call[string](t.Context(), s.Client(), "echo", argument); got != text || err != nil {
		t.Errorf("a call: got %q, %v", got, err)
	}
	r := mpreg.NewRequest()
	first := r.Add("echo", argument)
	resp, err := s.Client().Do(t.Context(), r)
	testkit.Must(t, err)
	if got, err := mpreg.Get[string](resp, first); got != text || err != nil {
		t.Errorf("a request: got %q, %v", got, err)
	}
}

// whileEncoded is a text. While it is encoded, a command is encoded elsewhere.
type whileEncoded struct {
	text    string
	command *mpreg.Command
}

func (w whileEncoded) MarshalJSON() ([]byte, error) {
	if _, err := json.Marshal(w.command); err != nil {
		return nil, err
	}
	return json.Marshal(w.text)
}

// TestArgumentWithinItself: the search for commands in an argument ends.
func TestArgumentWithinItself(t *testing.T) {
	c := nodetest.Connect(t, nodetest.Serve(t, mpreg.Config{}).URL(), mpreg.WithCodec(careless{}))
	list := []any{nil, nil}
	list[0], list[1] = list, map[string]any{"list": &list}
	r := mpreg.NewRequest()
	r.Add("echo", list)
	if _, err := c.Do(t.Context(), r); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("got %v, want invalid_argument", err)
	}
}

// TestCommandOutsideRequest checks that a call refuses a command among its arguments, in each
// codec, and as a keyword too: it stands for a result only within its request.
func TestCommandOutsideRequest(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	command := mpreg.NewRequest().Add("echo", 1)
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}, gobs{}} {
		client := nodetest.Connect(t, s.URL(), mpreg.WithCodec(c))
		for _, args := range [][]any{{command}, {[]any{command.Field("x")}}, {mpreg.Kwargs{"arg": command}}} {
			if _, err := client.Call(t.Context(), "echo", args...); !errors.Is(err, mpreg.InvalidArgument) {
				t.Errorf("%s, %T: got %v; want invalid_argument", c.Name(), args[0], err)
			}
		}
	}
}

package mpregproto_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/newpb"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregproto"
)

// hideErrors is an interceptor that replaces the code and the message of each error.
func hideErrors(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		v, err := next(ctx, inv)
		if err != nil {
			err = errors.New("request failed")
		}
		return v, err
	}
}

// TestWorkerGetsWhatTheCallerWrote checks that a node converts no message, because its own version may have other fields.
func TestWorkerGetsWhatTheCallerWrote(t *testing.T) {
	const (
		save mpreg.Def[func(context.Context, *oldpb.Renamed) (string, error)] = "save"
		same mpreg.Def[func(context.Context, string) (string, error)]         = "same"
	)
	message := &oldpb.Renamed{User: "ann"}
	inGraph := func(build func(*mpreg.Request) *mpreg.Command) func(*mpreg.Client) (string, error) {
		return func(c *mpreg.Client) (string, error) {
			r := mpreg.NewRequest()
			last := build(r)
			response, err := c.Do(t.Context(), r)
			if err != nil {
				return "", err
			}
			return mpreg.Get[string](response, last)
		}
	}
	for name, call := range map[string]func(*mpreg.Client) (string, error){
		"call":     func(c *mpreg.Client) (string, error) { return save.Bind(c)(t.Context(), message) },
		"command":  inGraph(func(r *mpreg.Request) *mpreg.Command { return save.Add(r, message) }),
		"graph":    inGraph(func(r *mpreg.Request) *mpreg.Command { return same.Add(r, save.Add(r, message)) }),
		"optional": inGraph(func(r *mpreg.Request) *mpreg.Command { return save.Add(r, message).Optional(time.Hour, "fallback") }),
	} {
		s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(hideErrors))
		s.MustRegister("same", func(text string) string { return text })
		w := testkit.RegisterWorker(t, s.URL(), `{"fun":"save"}`)
		done := make(chan error)
		var got string
		go func() {
			var err error
			got, err = call(nodetest.Connect(t, s.URL(), mpreg.Intercept(hideErrors)))
			done <- err
		}()
		received := w.NextCall()
		w.Respond(received, `"saved"`)
		if err := <-done; err != nil || got != "saved" || string(received.Args[0]) != `{"id":0,"user":"ann"}` {
			t.Errorf("%s: the worker got %s, and the caller %q and %v", name, received.Args[0], got, err)
		}
	}
}

func TestFunctionWithoutMessagesGetsFieldNames(t *testing.T) {
	type plain struct {
		ID   int32  `json:"id"`
		Note []byte `json:"note"`
	}
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("raw", func(text json.RawMessage) string { return string(text) })
	s.MustRegister("value", func(v mpreg.Value) string { return v.Codec().Name() })
	s.MustRegister("input", func(in iter.Seq2[mpreg.Value, error]) string { return first(in).Codec().Name() })
	s.MustRegister("plain", func() plain { return plain{1, []byte("hi")} })
	ctx, c, message := t.Context(), nodetest.Connect(t, s.URL()), &oldpb.Renamed{User: "ann"}
	for _, tt := range []struct{ got, want string }{
		{must(mpreg.Call[string](ctx, c, "raw", message)), `{"id":0,"user":"ann"}`},
		{must(mpreg.Call[string](ctx, c, "value", message)), "json"},
		{must(mpreg.Call[string](ctx, c, "input", slices.Values([]*oldpb.Renamed{message}))), "json"},
		{must(mpreg.Call[*newpb.Added](ctx, c, "plain")).GetNote(), "aGk="},
	} {
		if tt.got != tt.want {
			t.Errorf("got %q, want %q", tt.got, tt.want)
		}
	}
}

func TestMessageDoesNotChangeItsNeighbor(t *testing.T) {
	type envelope struct {
		Message *oldpb.Added
		Extra   any
	}
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("extra", func(e envelope) bool { return e.Extra == "aGk=" })
	s.MustRegister("make", func() envelope { return envelope{new(oldpb.Added), []byte("hi")} })
	arrived := must(mpreg.Call[bool](t.Context(), s.Client(), "extra", envelope{new(oldpb.Added), []byte("hi")}))
	if got := must(mpreg.Call[envelope](t.Context(), s.Client(), "make")).Extra; !arrived || got != "aGk=" {
		t.Errorf("bytes beside a message: arrive as in JSON: %v; result %#v", arrived, got)
	}
}

func TestInvalidRequestCausesNoFallback(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("customer", (*newpb.Renamed).GetCustomer)
	c, message := nodetest.Connect(t, s.URL()), &oldpb.Renamed{User: "ann"}
	for _, mistake := range []mpreg.CallOption{mpreg.Header("", "x"), mpreg.At("")} {
		if _, err := c.With(mistake).Call(t.Context(), "customer", message); !errors.Is(err, mpreg.InvalidRequest) {
			t.Fatalf("got %v, want invalid_request", err)
		}
		if got := must(mpreg.Call[string](t.Context(), c, "customer", message)); got != "ann" {
			t.Errorf("the next call: got %q, want the renamed field", got)
		}
	}
}

func TestWorkerGetsSeveralBinaryMessages(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"save"}`)
	done := make(chan error)
	go func() {
		_, err := s.Client().With(mpreg.UseCodec(mpregproto.Binary{})).Call(t.Context(), "save", []*oldpb.Added{{Id: 1}, {Id: 2}})
		done <- err
	}()
	call := w.NextCall()
	w.Respond(call, "null")
	if err := <-done; err != nil || string(call.Args[0]) != `[{"id":1},{"id":2}]` {
		t.Errorf("got %s, %v, want both messages", call.Args[0], err)
	}
}

func TestCallIsRepeatedOnlyIfItWasRejected(t *testing.T) {
	type quoted struct {
		Message *oldpb.Added
		Count   int `json:",string"`
	}
	var runs, attempts int
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("save", func(*oldpb.Added) { runs++ })
	s.MustRegister("fail", func(*oldpb.Added) error { runs++; return mpreg.InvalidRequest })
	s.MustRegister("raw", func(json.RawMessage) { runs++ })
	s.MustRegister("load", func(mpreg.Value) *oldpb.Added { runs++; return new(oldpb.Added) })
	s.MustRegister("quoted", func(struct{ Count string }) { runs++ })
	c := s.Client().With(mpreg.Intercept(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			attempts++
			return next(ctx, inv)
		}
	}))
	message := &oldpb.Added{Id: 1}
	for _, tt := range []struct {
		function string
		arg      any
		attempts int // of two calls, the second of which remembers a rejection
	}{
		{"save", message, 2}, {"fail", message, 2}, {"raw", message, 3}, {"load", message, 3}, {"quoted", quoted{message, 1}, 2},
	} {
		runs, attempts = 0, 0
		for range 2 {
			_, _ = c.Call(t.Context(), tt.function, tt.arg) // the runs show whether it has arrived
		}
		if runs != 2 || attempts != tt.attempts {
			t.Errorf("%s: got %d runs in %d attempts, want 2 in %d", tt.function, runs, attempts, tt.attempts)
		}
	}
}

func TestUnknownFieldsAreFoundAtAnyDepth(t *testing.T) {
	inner := structpb.NewStringValue("text")
	inner.ProtoReflect().SetUnknown([]byte{0xf8, 0x06, 7})
	outer := structpb.NewStructValue(&structpb.Struct{Fields: map[string]*structpb.Value{"key": inner}})
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.RegisterWorker(t, s.URL(), `{"fun":"save"}`)
	if _, err := s.Client().Call(t.Context(), "save", outer); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("got %v, want invalid_argument, because a worker cannot get the field", err)
	}
}

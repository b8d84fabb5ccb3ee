package protocoltest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestWorkerErrors: a worker's error keeps its message, and its code if it is a
// valid one. The worker can't deny that the function ran.
func TestWorkerErrors(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{Name: "n"})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	c := nodetest.Connect(t, s.URL())
	for _, test := range []struct {
		failure string
		want    mpreg.Error
	}{
		{`{"code":1003,"message":"boom"}`, mpreg.Error{Code: mpreg.Failed, Message: "boom"}},
		{`{"code":2001,"message":"out of paper","details":{"tray":2}}`, mpreg.Error{Code: 2001, Message: "out of paper", Details: map[string]any{"tray": int64(2)}}},
		{`{"code":1012,"message":"later"}`, mpreg.Error{Code: mpreg.Unavailable, Message: "later"}},
		{`{"message":"no code"}`, mpreg.Error{Code: mpreg.Failed, Message: "no code"}},
		{`{"code":1999,"message":"unassigned"}`, mpreg.Error{Code: mpreg.Failed, Message: "unassigned"}},
		{`{"code":-7,"message":"odd"}`, mpreg.Error{Code: mpreg.Failed, Message: "odd"}},
		{`{}`, mpreg.Error{Code: mpreg.Failed, Message: "worker reported a failure without a message"}},
		{`{"code":1003,"message":"a liar","details":{"executed":"no","node":"other","function":"g","command":"h","hop":4}}`, mpreg.Error{Code: mpreg.Failed, Message: "a liar"}},
	} {
		result := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f") })
		w.RespondError(w.NextCall(), test.failure)
		got := nodetest.AsError(t, testkit.Within(t, "the result", result).Err)
		test.want.Command, test.want.Function, test.want.Node, test.want.Executed = "f", "f", "n", mpreg.ExecutedYes
		if diff := cmp.Diff(describeError(&test.want), describeError(got)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.failure, diff)
		}
	}
}

// describeError returns everything that a caller can see of an error.
func describeError(e *mpreg.Error) string {
	return fmt.Sprintf("%d %s %q %q %q %v %v", e.Code, e.Message, e.Command, e.Function, e.Node, e.Executed, e.Details)
}

// TestWorkerBadResponses: the worker gets an error, its call fails, and its
// link stays open.
func TestWorkerBadResponses(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: 10_000})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	c := nodetest.Connect(t, s.URL())
	for _, test := range []struct {
		answer string // with %s for the u
		code   mpreg.Code
		says   string
	}{
		{`{"role":"internal-answer","u":"%s","answer":[1,`, mpreg.Internal, "malformed response from worker: malformed JSON"},
		{`{"role":"internal-answer","u":"%s","error":"boom"}`, mpreg.Internal, `malformed response from worker: malformed message: field "error" must be an object`},
		{`{"role":"internal-answer","u":"%s","answer":"` + strings.Repeat("x", 20_000) + `"}`, mpreg.ResourceExhausted, "worker's response exceeds this node's limit of 10000 bytes"},
	} {
		result := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f") })
		j := w.NextCall()
		w.Send(fmt.Sprintf(test.answer, j.U))
		e := nodetest.AsError(t, testkit.Within(t, "the result", result).Err)
		if e.Code != test.code || !strings.Contains(e.Message, test.says) || e.Executed != mpreg.ExecutedYes {
			t.Errorf("got %v, want %v, the text %v and executed yes", e, test.code, test.says)
		}
		if a := w.Rejection(); a.Role != "rpc-response" || a.U != j.U || a.Error.Code != int(mpreg.InvalidRequest) && test.code == mpreg.Internal {
			t.Errorf("the worker was told %s", a.Text)
		}
		roundTrip(w, c, "f")
	}
}

// TestWorkerArguments: a call with arguments that JSON can't carry does not
// start.
func TestWorkerArguments(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	testkit.Must(t, s.Register("forge", func() mpreg.Value { return codec.Raw(codec.JSON{}, []byte(`1],"u":"w9","x":[2`)) }))
	c := nodetest.Connect(t, s.URL())
	r := mpreg.NewRequest()
	r.Add("f", r.Add("forge"))
	_, err := c.Do(t.Context(), r)
	if e := nodetest.AsError(t, err); e.Code != mpreg.InvalidArgument || e.Executed != mpreg.ExecutedNo || e.Command != "f" {
		t.Errorf("got %v, want invalid_argument, executed no and Command %q", err, "f")
	}
	roundTrip(w, c, "f") // this is the first call that the worker gets
}

// TestWorkerCanceled: if a caller gives up, its worker is told. An answer that
// comes all the same does no harm.
func TestWorkerCanceled(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	c := nodetest.Connect(t, s.URL())
	ctx, cancel := context.WithCancel(t.Context())
	result := testkit.Later(func() (mpreg.Value, error) { return c.Call(ctx, "f") })
	j := w.NextCall()
	cancel()
	if e := nodetest.AsError(t, testkit.Within(t, "the result", result).Err); !errors.Is(e, context.Canceled) || e.Executed != mpreg.ExecutedMaybe {
		t.Errorf("got %v, want %v and executed maybe", e, context.Canceled)
	}
	if got, want := w.Next(), `{"role":"cancel","u":"`+j.U+`"}`; got != want {
		t.Errorf(" got %s\nwant %s", got, want)
	}
	w.Respond(j, `"too late"`)
	roundTrip(w, c, "f")
}

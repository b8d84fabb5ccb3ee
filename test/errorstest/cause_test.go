package errorstest_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestUnwrap(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("fail", fail)
	for _, c := range []*mpreg.Client{s.Client(), nodetest.Connect(t, s.URL())} {
		_, err := c.Call(t.Context(), "fail", "sentinel")
		e := nodetest.AsError(t, err)
		origin := map[string]any{"error_package": thisPackage, "error_name": noRows}
		if e.Unwrap() != sql.ErrNoRows || e.Message != noRows || e.Executed != mpreg.ExecutedYes || !maps.Equal(e.Details, origin) {
			t.Errorf("%v has the cause %#v and the details %v", e, e.Unwrap(), e.Details)
		}
		_, err = c.Call(t.Context(), "fail", "pointer type")
		if got, _ := errors.AsType[*stockError](err); got == errTea || *got != *errTea {
			t.Errorf("got %#v, want a copy", got)
		}
		_, err = c.Call(t.Context(), "fail", "joined")
		if !errors.Is(err, mpreg.Code(2002)) || errors.Is(err, mpreg.Code(2004)) || errors.Is(err, mpreg.Failed) {
			t.Errorf("%v matches the wrong codes", err)
		}
	}
}

// TestUnregisteredErrors checks that they do not match in the same process either, even next to
// registered ones.
func TestUnregisteredErrors(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	local := &net.AddrError{Err: "bad"}
	s.MustRegister("plain", func() error { return errUnlisted })
	s.MustRegister("mixed", func() error { return errors.Join(errTea, errUnlisted, local) })
	s.MustRegister("recoded", func() error { return mpreg.Errorf(3002, "%w", errMiss) })
	for c, inProcess := range map[*mpreg.Client]bool{s.Client(): true, nodetest.Connect(t, s.URL()): false} {
		_, err := c.Call(t.Context(), "plain")
		if e := nodetest.AsError(t, err); e.Code != mpreg.Failed || e.Details != nil || e.Unwrap() != nil {
			t.Errorf("in process %v: %v has the cause %v and the details %v", inProcess, e, e.Unwrap(), e.Details)
		}
		_, err = c.Call(t.Context(), "mixed")
		if got, _ := errors.AsType[*net.AddrError](err); errors.Is(err, errUnlisted) || got != nil || !errors.Is(err, mpreg.Code(2002)) {
			t.Errorf("in process %v: %v", inProcess, err)
		}
		if _, err = c.Call(t.Context(), "recoded"); errors.Is(err, errMiss.Code) {
			t.Errorf("in process %v: %v", inProcess, err)
		}
	}
	if errors.Is(errMiss, (*mpreg.Error)(nil)) || errors.Is(errMiss, mpreg.Errorf(3002, "cache miss")) {
		t.Error("an Error matches one with another code")
	}
}

// TestFailuresOfMpregNeverMatch checks failures whose cause happens to be a registered error, also
// when a function passes them on.
func TestFailuresOfMpregNeverMatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t)
		unreachable := mpreg.NewClient(testkit.Nowhere, mpreg.WithLogger(testkit.Quiet),
			mpreg.WithDialer(func(context.Context, string, string) (net.Conn, error) {
				return nil, errors.Join(errRefused, io.EOF, errTea, errUnlisted)
			}))
		defer unreachable.Close()
		dial := func(ctx context.Context) error { return errorOf(unreachable.Call(ctx, "echo", 1)) }
		if err := dial(t.Context()); !errors.Is(err, errUnlisted) || !errors.Is(err, mpreg.Unavailable) || matches(err) != "" {
			t.Errorf("%v matches %q", err, matches(err))
		}

		s := cluster.Node(1).Server()
		s.MustRegister("dial", dial)
		s.MustRegister("block", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		s.MustRegister("time out", func(ctx context.Context) error {
			return errorOf(mpreg.FromContext(ctx).With(mpreg.Timeout(time.Second)).Call(ctx, "block"))
		})
		cluster.WaitConverged()
		for caller, c := range clients(cluster) {
			if _, err := c.Call(t.Context(), "dial"); !errors.Is(err, mpreg.Unavailable) || matches(err) != "" {
				t.Errorf("%s: %v matches %q", caller, err, matches(err))
			}
			for _, fn := range []string{"block", "time out"} {
				_, err := c.With(mpreg.Timeout(2*time.Second)).Call(t.Context(), fn)
				if !errors.Is(err, mpreg.DeadlineExceeded) || !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, mpreg.Code(2009)) {
					t.Errorf("%s, %s: %v", caller, fn, err)
				}
			}
		}

		lost := map[string]<-chan testkit.Outcome[mpreg.Value]{}
		for _, caller := range []string{"in process relayed", "direct", "relayed"} {
			c := clients(cluster)[caller]
			lost[caller] = testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "block") })
		}
		testkit.Pass(time.Second)
		cluster.Node(1).Kill()
		for caller, outcome := range lost {
			if err := (<-outcome).Err; !errors.Is(err, mpreg.Unavailable) || matches(err) != "" {
				t.Errorf("%s: %v matches %q", caller, err, matches(err))
			}
		}
	})
}

// TestUnknownErrorIsPropagated checks that a function can add an error to that of a nested call
// without losing the data of codes that its process has not registered.
func TestUnknownErrorIsPropagated(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("inner", func() error { return withData(3003, "abc") })
	s.MustRegister("outer", func(ctx context.Context) error {
		return mpreg.Errorf(3004, "%w", errorOf(mpreg.FromContext(ctx).Call(ctx, "inner")))
	})
	_, err := nodetest.Connect(t, s.URL()).Call(t.Context(), "outer")
	if got := fmt.Sprint(nodetest.AsError(t, err).Details); got != "map[wraps:[map[code:3003 data:abc]]]" {
		t.Errorf("got the details %s", got)
	}
}

func TestHTTP(t *testing.T) {
	const noRowsOrigin = `"error_name":"` + noRows + `","error_package":"` + thisPackage + `"`
	s := nodetest.Serve(t, mpreg.Config{Name: "a"})
	s.MustRegister("fail", fail)
	s.MustRegister("odd", func(string) error {
		return &mpreg.Error{Code: 3002, Message: "odd", Details: map[string]any{"a": make(chan int), "b": explosive{}, "c": 1}}
	})
	defer http.DefaultClient.CloseIdleConnections()
	for _, row := range []struct {
		fn, arg string
		status  int
		has     []string
	}{
		{"fail", "formatted", 500, []string{`"code":1003`}},
		{"fail", "sentinel", 422, []string{`"code":2001`, noRowsOrigin}},
		{"fail", "pointer type", 422, []string{`"code":2002`, `"data":{"left":18446744073709551615,"sku":"tea"}`}},
		{"fail", "protocol code", 404, []string{`"code":1001`, `"wraps":[{"code":2001,` + noRowsOrigin + `},{"code":2002,"data":{`}},
		{"odd", "", 422, []string{`"code":3002`, `"message":"odd"`, `"details":{"c":1,`}},
	} {
		url := "http" + strings.TrimPrefix(s.URL(), "ws") + "/call/" + row.fn
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(fmt.Sprintf("[%q]", row.arg)))
		testkit.Must(t, err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		testkit.Must(t, err)
		body, err := io.ReadAll(resp.Body)
		testkit.Must(t, errors.Join(err, resp.Body.Close()))
		for _, text := range row.has {
			if resp.StatusCode != row.status || !strings.Contains(string(body), text) {
				t.Errorf("%s(%s): got %d %s, want %d with %s", row.fn, row.arg, resp.StatusCode, body, row.status, text)
			}
		}
	}
}

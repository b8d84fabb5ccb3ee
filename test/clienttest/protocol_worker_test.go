package clienttest_test

import (
	"bufio"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// protocolWorker is a running protocol/worker.py.
type protocolWorker struct {
	t    *testing.T
	out  *bufio.Reader
	stop func() string // ends the worker, and returns its standard error
}

func startProtocolWorker(t *testing.T, python testkit.Interpreter, url string) *protocolWorker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	cmd := python.Command(ctx, "testdata/protocol/worker.py", url)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	testkit.Must(t, err)
	stdout, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	w := &protocolWorker{t: t, out: bufio.NewReader(stdout)}
	w.stop = sync.OnceValue(func() string {
		_ = stdin.Close()
		err := cmd.Wait()
		if err != nil {
			t.Errorf("worker.py: %v\n%s", err, &stderr)
		}
		return stderr.String()
	})
	t.Cleanup(func() { w.stop() })
	w.awaitLine("offered")
	return w
}

func (w *protocolWorker) awaitLine(want string) {
	w.t.Helper()
	line, err := w.out.ReadString('\n')
	if err != nil || line != want+"\n" {
		w.t.Fatalf("want the line %q, got %q, %v\n%s", want, line, err, w.stop())
	}
}

// TestProtocolWorker checks that a Go program calls the functions of a Python program like any others.
func TestProtocolWorker(t *testing.T) {
	eachPythonSocket(t, func(t *testing.T, python testkit.Interpreter) {
		s := nodetest.Serve(t, mpreg.Config{Name: "python-test"})
		w := startProtocolWorker(t, python, s.URL())
		c := nodetest.Connect(t, s.URL())
		py := c.With(mpreg.At("py"), mpreg.Timeout(time.Minute))
		checkWorkerCalls(t, c, py)
		checkWorkerErrors(t, py)
		checkWorkerCancellation(t, py, w)
		checkWorkerUnregisters(t, py)

		// A worker that has ended offers nothing.
		stderr := w.stop()
		if stderr != "" {
			t.Errorf("worker.py wrote %s", stderr)
		}
		for len(s.Functions()) > 0 {
			_, err := py.Call(t.Context(), "told")
			if err == nil {
				t.Fatal("a call of a worker that has ended")
			}
		}
	})
}

func checkWorkerCalls(t *testing.T, c, py *mpreg.Client) {
	t.Helper()
	ctx := t.Context()
	got, err := mpreg.Call[[]int](ctx, py, "scale", []int{1, 2})
	if !slices.Equal(got, []int{10, 20}) || err != nil {
		t.Errorf("scale: %v, %v", got, err)
	}
	r := mpreg.NewRequest()
	list := r.Add("echos", 1, 2, r.Add("scale", []int{3}).At("v2"))
	out := r.Add("scale", []any{list.Field("0"), list.Field("2", "0")}, mpreg.Kwargs{"by": 2}).At("py", "v2")
	response, err := c.Do(ctx, r)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := mpreg.Get[[]int](response, out); !slices.Equal(got, []int{2, 60}) || err != nil {
		t.Errorf("a graph: %v, %v", got, err)
	}
	told, err := mpreg.Call[map[string]any](ctx, py.With(mpreg.Header("tenant", "blue")), "told")
	want := map[string]any{"locs": []any{"py"}, "headers": map[string]any{"tenant": "blue"}, "results": map[string]any{}, "deadline": true}
	if diff := cmp.Diff(want, told); diff != "" || err != nil {
		t.Errorf("told: %v (-want +got):\n%s", err, diff)
	}
	described, err := mpreg.Call[[]mpreg.Description](ctx, c, "mpreg.describe", "scale")
	if err != nil || len(described) != 1 || described[0].Doc != "Multiplies each of a list." || !described[0].Idempotent ||
		!slices.Equal(described[0].Locs, []string{"py", "v2"}) {
		t.Errorf("described as %+v, %v", described, err)
	}
}

func checkWorkerErrors(t *testing.T, c *mpreg.Client) {
	t.Helper()
	for _, test := range []struct {
		fn      string
		args    []any
		code    mpreg.Code
		message string
	}{
		{"boom", []any{"no such row"}, mpreg.Failed, "no such row"},
		{"print", nil, 2001, "out of paper"},
		{"scale", []any{1}, mpreg.Failed, "'int' object is not iterable"},
	} {
		_, err := c.Call(t.Context(), test.fn, test.args...)
		e, ok := errors.AsType[*mpreg.Error](err)
		if !ok || e.Code != test.code || e.Message != test.message || e.Executed != mpreg.ExecutedYes || e.Function != test.fn || e.Node != "python-test" {
			t.Errorf("%s: %v", test.fn, err)
		}
	}
}

func checkWorkerCancellation(t *testing.T, c *mpreg.Client, w *protocolWorker) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := c.Call(ctx, "wait")
		ended <- err
	}()
	w.awaitLine("waiting")
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled call: %v", err)
	}
	w.awaitLine("canceled")
}

func checkWorkerUnregisters(t *testing.T, c *mpreg.Client) {
	t.Helper()
	gone, err := mpreg.Call[[]any](t.Context(), c, "withdraw", "scale")
	if diff := cmp.Diff([]any{"server-response", "GONE", nil}, gone); diff != "" || err != nil {
		t.Errorf("withdraw: %v (-want +got):\n%s", err, diff)
	}
	if _, err := c.Call(t.Context(), "scale", []int{1}); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("after it: %v", err)
	}
	if _, err := c.Call(t.Context(), "told"); err != nil {
		t.Errorf("the others: %v", err)
	}
}

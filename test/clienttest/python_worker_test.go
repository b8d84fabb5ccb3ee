//go:build unix

package clienttest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const pythonWorkerScript = "testdata/python_worker_functions.py"

// forEachWorkerPython runs a test with the oldest and the current Python packages.
func forEachWorkerPython(t *testing.T, test func(t *testing.T, python testkit.Interpreter)) {
	t.Helper()
	t.Run("oldest", func(t *testing.T) { test(t, testkit.Python(t)) })
	t.Run("current", func(t *testing.T) { test(t, testkit.CurrentPython(t)) })
}

// startPythonWorker starts the worker script, which is killed when the test ends.
func startPythonWorker(t *testing.T, python testkit.Interpreter, thread string, urls ...string) *exec.Cmd {
	t.Helper()
	cmd := python.With("MPREG_URL="+strings.Join(urls, ",")).Command(t.Context(), pythonWorkerScript, thread)
	cmd.Stderr = t.Output()
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return cmd
}

// wantPythonWorkerResult calls a function when it has a provider, and compares the JSON form of its result.
func wantPythonWorkerResult(t *testing.T, c *mpreg.Client, want, function string, args ...any) {
	t.Helper()
	result, err := mpreg.Call[any](t.Context(), c.With(mpreg.WaitForRoute(), mpreg.Timeout(testkit.Patience)), function, args...)
	testkit.Must(t, err)
	got, err := json.Marshal(result)
	testkit.Must(t, err)
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("%s (-want +got):\n%s", function, diff)
	}
}

// holdPythonWorker starts a call that runs until the function release is called.
func holdPythonWorker(t *testing.T, s *mpreg.Server) <-chan testkit.Outcome[any] {
	t.Helper()
	started := make(chan struct{}, 1)
	s.MustRegister("started", func() { started <- struct{}{} })
	held := testkit.Later(func() (any, error) {
		return mpreg.Call[any](t.Context(), s.Client().With(mpreg.WaitForRoute()), "hold")
	})
	testkit.Within(t, "the start of hold", started)
	return held
}

func TestPythonWorkerValuesAndErrors(t *testing.T) {
	forEachWorkerPython(t, func(t *testing.T, python testkit.Interpreter) {
		python.RequireModules(t, "numpy", "cbor2")
		const limit = 1 << 20
		s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: limit})
		startPythonWorker(t, python, "thread", s.URL())
		upload := map[string]any{"data": []byte("hi"), "taken": time.Unix(7, 0)}
		for _, c := range []*mpreg.Client{s.Client(), nodetest.Connect(t, s.URL(), mpreg.WithCodec(codec.CBOR{}))} {
			wantPythonWorkerResult(t, c, `"b'hi' 7.0 float32 [[1.0, 4.0]]"`, "inspect", upload, [][]float64{{0.5, 2}})
			wantPythonWorkerResult(t, c, `{"data":"AP8=","matrix":[[1,0],[0,1]]}`, "produce")
		}
		for _, c := range []struct {
			function string
			args     []any
			code     mpreg.Code
			executed mpreg.Executed
		}{
			{"square", []any{"2"}, mpreg.InvalidArgument, mpreg.ExecutedNo},
			{"text", nil, mpreg.InvalidArgument, mpreg.ExecutedNo},
			{"text", []any{"2"}, mpreg.Failed, mpreg.ExecutedYes},
			{"text", []any{5 * limit}, mpreg.ResourceExhausted, mpreg.ExecutedYes},
		} {
			_, err := s.Client().Call(t.Context(), c.function, c.args...)
			if e := nodetest.AsError(t, err); e.Code != c.code || e.Executed != c.executed {
				t.Errorf("%s%v: got %v, want code %d and executed %v", c.function, c.args, e, c.code, c.executed)
			}
		}
		wantPythonWorkerResult(t, s.Client(), `[1012,4,9]`, "nested")

		described, err := mpreg.Call[[]mpreg.Description](t.Context(), s.Client(), "mpreg.describe", "square")
		testkit.Must(t, err)
		if d := described[0]; d.Signature != "(n: int) -> int" || string(d.Result) != `{"type":"integer"}` {
			t.Errorf("got the signature %q and the result %s", d.Signature, d.Result)
		}
	})
}

func TestPythonWorkerValuesArriveIntact(t *testing.T) {
	forEachWorkerPython(t, func(t *testing.T, python testkit.Interpreter) {
		python.RequireModules(t, "numpy", "cbor2")
		if got := python.Run(t, "testdata/python_worker_values.py", nodetest.Serve(t, mpreg.Config{}).URL()); got != "15 values\n" {
			t.Error(got)
		}
	})
}

// TestPythonWorkerRegistersWithoutSignatures uses a limit that the HELLO exceeds only because of its schemas.
func TestPythonWorkerRegistersWithoutSignatures(t *testing.T) {
	const script = `import mpreg
for n in range(25): mpreg.function(name=f"f{n}")(lambda %s: 1)
mpreg.serve()`
	// The node rejects the first HELLO, and for the second it also closes the connection.
	for _, count := range []int{5, 26} {
		var parameters []string
		for i := range count {
			parameters = append(parameters, fmt.Sprintf("parameter%d=0", i))
		}
		s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: 8 << 10})
		cmd := testkit.Python(t).With("MPREG_URL="+s.URL()).Command(t.Context(), "-c", fmt.Sprintf(script, strings.Join(parameters, ",")))
		cmd.Stderr = t.Output()
		testkit.Must(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		wantPythonWorkerResult(t, s.Client(), "1", "f24")
	}
}

// TestPythonWorkerMultiprocessing uses a supervised worker, because that also has a thread that reads its input.
func TestPythonWorkerMultiprocessing(t *testing.T) {
	forEachWorkerPython(t, func(t *testing.T, python testkit.Interpreter) {
		s := nodetest.NewServer(t, mpreg.Config{})
		command := func() *exec.Cmd { return python.Command(context.Background(), pythonWorkerScript) }
		testkit.Must(t, s.Supervise(1, command))
		nodetest.Run(t, s)
		pid, err := mpreg.Call[int](t.Context(), s.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(testkit.Patience)), "pid")
		testkit.Must(t, err)
		for _, method := range []string{"fork", "spawn", "forkserver"} {
			wantPythonWorkerResult(t, s.Client(), `[0,true]`, "children", method)
		}
		if after, err := mpreg.Call[int](t.Context(), s.Client(), "pid"); after != pid {
			t.Errorf("got process %v (%v), want still %v", after, err, pid)
		}
	})
}

func TestPythonWorkerSIGTERMLosesNoCall(t *testing.T) {
	python := testkit.Python(t)
	s := nodetest.Serve(t, mpreg.Config{})
	leaving := startPythonWorker(t, python, "main", s.URL())
	staying := startPythonWorker(t, python, "main", s.URL())
	client := s.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(testkit.Patience))

	var seen sync.Map
	var stop atomic.Bool
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop.Store(true)
	for range 8 {
		callers.Go(func() {
			for !stop.Load() {
				pid, err := mpreg.Call[int](t.Context(), client, "pid")
				if err != nil {
					t.Error(err)
					return
				}
				seen.Store(pid, true)
			}
		})
	}
	for _, worker := range []*exec.Cmd{leaving, staying} {
		testkit.Eventually(t, "a call on each worker", func() bool { _, ok := seen.Load(worker.Process.Pid); return ok })
	}
	testkit.Must(t, leaving.Process.Signal(syscall.SIGTERM))
	testkit.Must(t, leaving.Wait())
}

func TestPythonWorkerMovesDuringDrain(t *testing.T) {
	first, port := nodetest.NewServer(t, mpreg.Config{}), testkit.FreePort(t)
	stop := nodetest.Run(t, first)
	startPythonWorker(t, testkit.Python(t), "main", first.URL(), "ws://127.0.0.1:"+port)
	held := holdPythonWorker(t, first)
	// It starts only now, or the worker could choose it when the first node is slow to respond.
	number, _ := strconv.Atoi(port)
	second := nodetest.Serve(t, mpreg.Config{Port: number})
	stopped := testkit.Later(func() (any, error) { return nil, stop() })

	wantPythonWorkerResult(t, second.Client(), "null", "release")
	if outcome := testkit.Within(t, "the held call", held); outcome.Value != true {
		t.Errorf("got %v, want the call on the draining node to finish", outcome)
	}
	testkit.Must(t, testkit.Within(t, "the drain", stopped).Err)
}

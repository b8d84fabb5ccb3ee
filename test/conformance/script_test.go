package conformance_test

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// A script is a long-lived process that uses an SDK for all callers or workers of one path. Either
// side invokes operations of the other, with one JSON object per line of standard input and output.
type script struct {
	t           *testing.T
	interpreter testkit.Interpreter
	lastID      atomic.Int64
	replies     sync.Map // operation ID -> chan json.RawMessage
	objects     sync.Map // object ID -> object
	exited      chan struct{}

	writing sync.Mutex
	stdin   io.WriteCloser
}

// An object is a client, request or worker that the script can invoke operations on.
type object func(op string, args json.RawMessage) (result any)

// A line is an operation, or without Op the reply to the operation with the same ID.
type line struct {
	ID     int64           `json:"id"`
	Op     string          `json:"op,omitempty"`
	Object int64           `json:"object,omitempty"`
	Value  json.RawMessage `json:"value"`
}

// A language starts the scripts of one SDK.
type language func(t *testing.T, profile string) testkit.Interpreter

// python tests the oldest supported packages in one profile, and current ones in the other.
func python(t *testing.T, profile string) testkit.Interpreter {
	if profile == bare {
		return testkit.Python(t)
	}
	return testkit.CurrentPython(t)
}

func javascript(t *testing.T, _ string) testkit.Interpreter {
	return testkit.NodeJS(t)
}

// requireBinaryValues skips the test if the script's SDK lacks the optional packages for CBOR and arrays.
func (s *script) requireBinaryValues(t *testing.T) {
	t.Helper()
	if s.interpreter.Extension == ".py" {
		s.interpreter.RequireModules(t, "cbor2", "numpy")
	} else {
		testkit.NodeModules(t)
	}
}

// startScript runs a file of testdata until the test ends. The script exits when its input does.
func startScript(t *testing.T, in testkit.Interpreter, name string, args ...string) *script {
	ctx, kill := context.WithCancel(context.Background())
	cmd := in.Command(ctx, append([]string{"testdata/" + name + in.Extension}, args...)...)
	cmd.Stderr = t.Output()
	stdin, err := cmd.StdinPipe()
	testkit.Must(t, err)
	stdout, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())

	s := &script{t: t, interpreter: in, stdin: stdin, exited: make(chan struct{})}
	var running sync.WaitGroup
	running.Go(func() { s.read(stdout, &running) })
	t.Cleanup(func() {
		defer kill()
		defer time.AfterFunc(testkit.Patience, kill).Stop()
		_ = stdin.Close()
		running.Wait()
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", cmd, err)
		}
	})
	return s
}

func (s *script) read(stdout io.Reader, running *sync.WaitGroup) {
	defer close(s.exited)
	for decoder := json.NewDecoder(bufio.NewReader(stdout)); ; {
		var l line
		if err := decoder.Decode(&l); err != nil {
			if err != io.EOF {
				s.t.Errorf("the script's output: %v", err)
			}
			return
		}
		if l.Op == "" {
			reply, _ := s.replies.LoadAndDelete(l.ID)
			reply.(chan json.RawMessage) <- l.Value
			continue
		}
		o, _ := s.objects.Load(l.Object)
		running.Go(func() { s.write(line{ID: l.ID, Value: encode(o.(object)(l.Op, l.Value))}) })
	}
}

// write ignores errors, because the reader notices the exit too.
func (s *script) write(l line) {
	s.writing.Lock()
	defer s.writing.Unlock()
	_, _ = s.stdin.Write(append(encode(l), '\n'))
}

// add returns the ID by which the script refers to o.
func (s *script) add(o object) int64 {
	id := s.lastID.Add(1)
	s.objects.Store(id, o)
	return id
}

// start invokes an operation with keyword arguments. Operations start in order, and run concurrently.
// The function waits for the result, which is nil if the script has exited.
func (s *script) start(op string, args map[string]any) (wait func() json.RawMessage) {
	id, reply := s.lastID.Add(1), make(chan json.RawMessage, 1)
	s.replies.Store(id, reply)
	s.write(line{ID: id, Op: op, Value: encode(args)})
	return func() json.RawMessage {
		select {
		case value := <-reply:
			return value
		case <-s.exited:
			return nil
		}
	}
}

// do invokes an operation that has no result.
func (s *script) do(t *testing.T, op string, args map[string]any) {
	t.Helper()
	wait := s.start(op, args)
	done := make(chan json.RawMessage, 1)
	go func() { done <- wait() }()
	if got := testkit.Within(t, "the script's "+op, done); string(got) != "null" {
		t.Fatalf("the script's %s failed: %s", op, got)
	}
}

// connection returns the arguments with which a script connects to e.
func (e endpoint) connection(more map[string]any) map[string]any {
	args := map[string]any{"urls": e.urls, "token": e.token, "ca": e.caFile, "cert": e.cert, "key": e.key}
	maps.Copy(args, more)
	return args
}

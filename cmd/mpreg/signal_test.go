package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// binaryDir holds the binary that build compiles. TestMain creates it.
var binaryDir string

var compile = sync.OnceValues(func() ([]byte, error) {
	// No version control stamp: git may refuse to read this clone.
	return exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s", "-o", binaryDir, ".").CombinedOutput()
})

// build compiles this command, once for all tests, and returns the binary's path.
func build(t *testing.T) string {
	t.Helper()
	testkit.SkipIfShort(t, "a build of the command")
	out, err := compile()
	if err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return filepath.Join(binaryDir, "mpreg")
}

// caller calls echo until a call is refused, and checks every answer.
func caller(t *testing.T, client *mpreg.Client, id int64, answered func()) {
	t.Helper()
	for n := id << 32; ; n++ {
		got, err := mpreg.Call[int64](t.Context(), client, "echo", n)
		if err != nil {
			var e *mpreg.Error
			if !errors.Is(err, mpreg.Unavailable) || !errors.As(err, &e) || e.Executed != mpreg.ExecutedNo {
				t.Errorf("a call ended with %v; want unavailable, not executed", err)
			}
			return
		}
		if got != n {
			t.Errorf("echo(%d) = %d", n, got)
			return
		}
		answered()
	}
}

// TestTerminateUnderLoad sends SIGTERM while hundreds of calls are under way.
// Each of them must be answered, or refused before it ran.
func TestTerminateUnderLoad(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const clients, callersPerClient, callsBefore = 16, 16, 5_000

	var log bytes.Buffer
	node := exec.CommandContext(t.Context(), build(t), "serve", "--port", "0", "--log-level", "warn")
	node.Stderr = &log
	stdout, err := node.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatalf("no URL: %v; %v\n%s", err, node.Wait(), log.String())
	}

	var calls atomic.Int64
	warm := make(chan struct{})
	answered := func() {
		if calls.Add(1) == callsBefore {
			close(warm)
		}
	}
	var callers sync.WaitGroup
	for i := range clients {
		client := mpreg.NewClient(strings.TrimSpace(line))
		t.Cleanup(func() { client.Close() })
		for j := range callersPerClient {
			callers.Go(func() { caller(t, client, int64(i*callersPerClient+j), answered) })
		}
	}
	over := make(chan struct{})
	go func() {
		defer close(over)
		callers.Wait()
	}()
	select {
	case <-warm:
	case <-over:
		t.Fatal("all callers ended before the signal")
	}
	if err := node.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	<-over
	if err := node.Wait(); err != nil {
		t.Errorf("the node ended with %v, want status 0\n%s", err, log.String())
	}
	t.Logf("%d calls were answered", calls.Load())
}

// TestTerminateWithoutReader: the reader of a node's output is often gone
// before the node is told to stop, as Ctrl-C ends all commands of a pipeline.
// The node drains all the same.
func TestTerminateWithoutReader(t *testing.T) {
	node := exec.CommandContext(t.Context(), build(t), "serve", "--port", "0")
	stderr, err := node.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := node.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatalf("no URL: %v, %q; %v", err, line, node.Wait())
	}
	for _, pipe := range []io.Closer{stdout, stderr} {
		if err := pipe.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := node.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := node.Wait(); err != nil {
		t.Errorf("the node ended with %v, want status 0", err)
	}
}

// TestInterruptedCall: if a call is interrupted, its function is canceled, and
// the exit status says which signal it was.
func TestInterruptedCall(t *testing.T) {
	started, canceled := make(chan struct{}, 1), make(chan error, 1)
	url := startNode(t, func(register func(string, any, ...string)) {
		register("stuck", func(ctx context.Context) {
			started <- struct{}{}
			<-ctx.Done()
			canceled <- ctx.Err()
		})
	})
	binary := build(t)
	// Under nohup SIGHUP is ignored, and a child inherits that.
	// It gets the default disposition of signals that its parent handles.
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP)
	defer signal.Stop(handled)
	for sig, want := range map[syscall.Signal]int{syscall.SIGINT: 130, syscall.SIGTERM: 143, syscall.SIGHUP: 129} {
		call := exec.CommandContext(t.Context(), binary, "call", "--url", url, "stuck")
		if err := call.Start(); err != nil {
			t.Fatal(err)
		}
		<-started
		if err := call.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
		if err := <-canceled; !errors.Is(err, context.Canceled) {
			t.Errorf("%v: the function's context ended with %v", sig, err)
		}
		if _ = call.Wait(); call.ProcessState.ExitCode() != want {
			t.Errorf("%v: %v, want status %d", sig, call.ProcessState, want)
		}
	}
}

// process is a node in a process of its own.
type process struct {
	*exec.Cmd
	url string
}

// start runs "serve" and waits for the URL that it prints.
func start(t *testing.T, binary string, args ...string) *process {
	t.Helper()
	var log bytes.Buffer
	p := &process{Cmd: exec.CommandContext(t.Context(), binary, append([]string{"serve"}, args...)...)}
	p.Stderr = &log
	stdout, err := p.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.kill)
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatalf("no URL: %v; %v\n%s", err, p.Wait(), log.String())
	}
	p.url = strings.TrimSpace(line)
	return p
}

// kill is kill -9: the process can't say that it leaves.
func (p *process) kill() {
	_ = p.Process.Kill() // SIGKILL; fails if it has ended
	_ = p.Wait()
}

func (p *process) port(t *testing.T) string {
	t.Helper()
	u, err := url.Parse(p.url)
	if err != nil {
		t.Fatal(err)
	}
	return u.Port()
}

// TestKilledProcess: calls no longer go to a node that was killed, and it finds
// the others by itself when it is started again.
func TestKilledProcess(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	binary := build(t)
	first := start(t, binary, "--port=0", "--name=first")
	second := start(t, binary, "--port=0", "--name=second", "--peers="+first.url)
	peers := "--peers=" + first.url + "," + second.url
	third := start(t, binary, "--port=0", "--name=third", "--resources=rows", peers)
	port := third.port(t)

	client := mpreg.NewClient(first.url, mpreg.Timeout(30*time.Second))
	defer client.Close()
	alive := func() []string {
		list, err := mpreg.Call[[]mpreg.Member](t.Context(), client, "list_peers")
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, m := range list {
			if m.State == "alive" { // others may be listed for some time
				names = append(names, m.Name)
			}
		}
		return names
	}
	echo := func() error {
		_, err := client.With(mpreg.At("rows")).Call(t.Context(), "echo", 1)
		return err
	}
	testkit.Eventually(t, "three members", func() bool { return slices.Equal(alive(), []string{"first", "second", "third"}) })
	if err := echo(); err != nil {
		t.Errorf("at the third's resource: %v", err)
	}

	third.kill()
	testkit.Eventually(t, "the killed one is gone", func() bool { return slices.Equal(alive(), []string{"first", "second"}) })
	testkit.Eventually(t, "no node offers its resource", func() bool { return errors.Is(echo(), mpreg.Unavailable) })

	// No peer has its URL in the configuration, so it has to dial them.
	start(t, binary, "--port="+port, "--name=third", "--resources=rows", peers)
	testkit.Eventually(t, "it is back", func() bool { return len(alive()) == 3 })
	if err := echo(); err != nil {
		t.Errorf("after its restart: %v", err)
	}

	// The other two have the URL of the first, and dial it again by themselves.
	client = mpreg.NewClient(second.url, mpreg.Timeout(30*time.Second))
	defer client.Close()
	port = first.port(t)
	first.kill()
	testkit.Eventually(t, "the first is gone", func() bool { return slices.Equal(alive(), []string{"second", "third"}) })
	start(t, binary, "--port="+port, "--name=first")
	testkit.Eventually(t, "the first is dialed again", func() bool { return slices.Equal(alive(), []string{"second", "first", "third"}) })
}

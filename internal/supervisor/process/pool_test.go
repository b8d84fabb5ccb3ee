package process_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg/internal/supervisor/process"
	"github.com/mpreg/mpreg/internal/testkit"
)

// role is the environment variable that turns the test binary into a child process.
const role = "POOL_TEST_ROLE"

func TestMain(m *testing.M) {
	act, ok := map[string]func(){
		"cooperative": func() {
			fmt.Fprintln(os.Stdout, "ready")
			_, _ = io.Copy(io.Discard, os.Stdin)
			fmt.Fprintln(os.Stdout, "leaves")
		},
		"stubborn": func() {
			fmt.Fprintln(os.Stdout, "ready")
			<-time.After(time.Hour)
		},
		"broken": func() {
			fmt.Fprint(os.Stderr, "out of memory")
			os.Exit(3)
		},
		"parent": func() {
			process.New(testkit.Quiet).Start(func() (*exec.Cmd, func()) {
				cmd := command(os.Getenv("POOL_TEST_CHILD"))
				cmd.Stdout = os.Stdout
				return cmd, func() {}
			})
			<-time.After(time.Hour)
		},
	}[os.Getenv(role)]
	if ok {
		act()
		return
	}
	goleak.VerifyTestMain(m)
}

// command returns a command that runs this program in a role.
func command(as string) *exec.Cmd {
	cmd := exec.CommandContext(context.Background(), os.Args[0])
	cmd.Env = append(os.Environ(), role+"="+as)
	return cmd
}

// start adds a process to the pool. The channels receive a value at each start and exit.
func start(pool *process.Pool, as string) (starts, ends <-chan struct{}) {
	began, ended := make(chan struct{}, 100), make(chan struct{}, 100)
	pool.Start(func() (*exec.Cmd, func()) {
		began <- struct{}{}
		return command(as), func() { ended <- struct{}{} }
	})
	return began, ended
}

// logged waits until all texts are logged, in any order, and returns the lines that it consumed.
func logged(t *testing.T, log *testkit.Journal, texts ...string) string {
	t.Helper()
	var all strings.Builder
	testkit.Eventually(t, "the log has "+strings.Join(texts, " and "), func() bool {
		for _, line := range log.Take() {
			all.WriteString(line + "\n")
		}
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all.String(), text) })
	})
	return all.String()
}

// TestStop checks that a process exits when its standard input closes, and that its output is
// logged.
func TestStop(t *testing.T) {
	log := &testkit.Journal{All: true}
	pool := process.New(log.Logger())
	starts, ends := start(pool, "cooperative")
	logged(t, log, "INFO ready", "worker process started")
	pool.Stop(testkit.Patience)
	pool.Wait(t.Context())
	if got := log.Take(); len(got) != 1 || got[0] != "INFO leaves" {
		t.Errorf("got %q", got)
	}
	if len(starts) != 1 || len(ends) != 1 {
		t.Errorf("%d starts and %d ends", len(starts), len(ends))
	}
}

// TestStubborn checks that a process that ignores Stop is killed.
func TestStubborn(t *testing.T) {
	for name, test := range map[string]struct {
		grace, timeout time.Duration
	}{
		"grace period ends": {time.Millisecond, time.Hour},
		"context expires":   {time.Hour, time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			log := &testkit.Journal{All: true}
			pool := process.New(log.Logger())
			start(pool, "stubborn")
			logged(t, log, "INFO ready", "worker process started")
			pool.Stop(test.grace)
			ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
			defer cancel()
			pool.Wait(ctx)
			if got := log.Take(); len(got) != 1 || !strings.HasPrefix(got[0], "WARN worker process did not exit in time") {
				t.Errorf("got %q", got)
			}
		})
	}
}

// TestAgain checks that a failing process is restarted with backoff, and that its last line is
// logged.
func TestAgain(t *testing.T) {
	log := &testkit.Journal{All: true}
	pool := process.New(log.Logger())
	starts, ends := start(pool, "broken")
	for range 3 {
		testkit.Within(t, "a start", starts)
		testkit.Within(t, "an end", ends)
	}
	lines := logged(t, log, "pause=400ms")
	for _, want := range []string{"INFO out of memory\n", `err=exit status 3 (last output: "out of memory")`, "pause=100ms", "pause=200ms"} {
		if !strings.Contains(lines, want) {
			t.Errorf("%q is missing in\n%s", want, lines)
		}
	}
	pool.Stop(testkit.Patience)
	pool.Wait(t.Context())
}

// TestNoProcess checks that a command that cannot start is retried.
func TestNoProcess(t *testing.T) {
	for want, cmd := range map[string]*exec.Cmd{
		"command function returned nil":     nil,
		"no such file":                      {Path: "/no/such/program"},
		"the command's Stdin must be unset": {Path: os.Args[0], Stdin: strings.NewReader("")},
	} {
		log := new(testkit.Journal)
		pool := process.New(log.Logger())
		pool.Start(func() (*exec.Cmd, func()) { return cmd, func() {} })
		logged(t, log, want)
		pool.Stop(0)
		pool.Wait(t.Context())
	}
}

// TestOrphans checks that no process outlives a killed parent. On Linux that includes processes
// that ignore their standard input.
func TestOrphans(t *testing.T) {
	children := []string{"cooperative"}
	if runtime.GOOS == "linux" {
		children = append(children, "stubborn")
	}
	for _, child := range children {
		t.Run(child, func(t *testing.T) {
			parent := command("parent")
			parent.Env = append(parent.Env, "POOL_TEST_CHILD="+child)
			stdout, err := parent.StdoutPipe()
			testkit.Must(t, err)
			testkit.Must(t, parent.Start())
			out := bufio.NewReader(stdout)
			if line, err := out.ReadString('\n'); line != "ready\n" {
				t.Fatalf("got %q, %v", line, err)
			}
			testkit.Must(t, parent.Process.Kill())
			ended := testkit.Later(func() ([]byte, error) { return io.ReadAll(out) }) // the child has the pipe as long as it runs
			testkit.Must(t, testkit.Within(t, "the end of the child", ended).Err)
			_ = parent.Wait()
		})
	}
}

// TestLines checks that each line becomes one record however it is written, and that long lines are
// split.
func TestLines(t *testing.T) {
	log := &testkit.Journal{All: true}
	pool := process.New(slog.New(log))
	pool.Start(func() (*exec.Cmd, func()) {
		return exec.CommandContext(context.Background(), "/bin/sh", "-c",
			`printf 'a\r\n\nb'; printf 'c\n%20000d' 7; printf '\377'; exec cat`), func() {}
	})
	lines := logged(t, log, "bc")
	pool.Stop(testkit.Patience)
	pool.Wait(t.Context())
	var got []string
	for line := range strings.Lines(lines + strings.Join(log.Take(), "\n")) {
		if text, ok := strings.CutPrefix(line, "INFO "); ok && !strings.HasPrefix(text, "worker process") {
			got = append(got, strings.TrimSpace(text))
		}
	}
	if want := "a|bc||7\uFFFD"; strings.Join(got, "|") != want {
		t.Errorf("got %q, want %q", strings.Join(got, "|"), want)
	}
}

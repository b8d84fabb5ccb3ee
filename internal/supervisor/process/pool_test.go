package process_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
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
		"launcher": func() { // its child ignores its standard input and shares its output
			child := command("stubborn")
			child.Stdout = os.Stdout
			if child.Start() == nil {
				_, _ = io.Copy(io.Discard, os.Stdin)
			}
		},
		"spinning": func() {
			for {
				runtime.Gosched()
			}
		},
		"parent": func() {
			process.New(testkit.Quiet).Start(func() process.Run {
				cmd := command(os.Getenv("POOL_TEST_CHILD"))
				cmd.Stdout = os.Stdout
				return process.Run{Cmd: cmd, Watch: func(context.Context, *slog.Logger, int) error {
					fmt.Fprintln(os.Stdout, "ready")
					return nil
				}}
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
	pool.Start(func() process.Run {
		began <- struct{}{}
		return process.Run{Cmd: command(as), Cleanup: func() { ended <- struct{}{} }}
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

// TestKillAfterIgnoredStop checks that a process that ignores Stop is killed.
func TestKillAfterIgnoredStop(t *testing.T) {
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

// TestRestartWithBackoff checks that a failing process is restarted with backoff, and that its last line is
// logged.
func TestRestartWithBackoff(t *testing.T) {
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
		pool.Start(func() process.Run { return process.Run{Cmd: cmd} })
		logged(t, log, want)
		pool.Stop(0)
		pool.Wait(t.Context())
	}
}

// TestOrphans checks that no process outlives a killed parent. On Linux that includes processes
// that ignore their standard input, and their children.
func TestOrphans(t *testing.T) {
	children := []string{"cooperative"}
	if runtime.GOOS == "linux" {
		children = append(children, "stubborn", "launcher")
	}
	for _, child := range children {
		t.Run(child, func(t *testing.T) {
			parent := command("parent")
			parent.Env = append(parent.Env, "POOL_TEST_CHILD="+child)
			stdout, err := parent.StdoutPipe()
			testkit.Must(t, err)
			testkit.Must(t, parent.Start())
			out := bufio.NewReader(stdout)
			for range 2 { // from the parent and from its descendant
				if line, err := out.ReadString('\n'); line != "ready\n" {
					t.Fatalf("got %q, %v", line, err)
				}
			}
			testkit.Must(t, parent.Process.Kill())
			ended := testkit.Later(func() ([]byte, error) { return io.ReadAll(out) }) // the child has the pipe as long as it runs
			testkit.Must(t, testkit.Within(t, "the end of the child", ended).Err)
			_ = parent.Wait()
		})
	}
}

// TestGroup checks that the children of a process end with it, however it ends.
func TestGroup(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("there are no process groups")
	}
	for name, test := range map[string]struct {
		end  func(pid int) error
		want string
	}{
		"it crashes": {func(pid int) error {
			p, err := os.FindProcess(pid)
			if err == nil {
				err = p.Kill()
			}
			return err
		}, "err=signal: killed"},
		"its watch fails": {func(int) error { return errors.New("stuck") }, "err=stuck"},
	} {
		t.Run(name, func(t *testing.T) {
			r, w, err := os.Pipe()
			testkit.Must(t, err)
			defer r.Close()
			out := bufio.NewReader(r)
			runs := make(chan process.Run, 1)
			runs <- process.Run{Cmd: command("launcher"), Watch: func(_ context.Context, _ *slog.Logger, pid int) error {
				_ = w.Close()
				_, _ = out.ReadString('\n') // the child is running
				return test.end(pid)
			}}
			close(runs)
			log := new(testkit.Journal)
			pool := process.New(log.Logger())
			pool.Start(func() process.Run {
				run := <-runs
				if run.Cmd != nil {
					run.Cmd.Stdout = w
				}
				return run
			})
			logged(t, log, test.want)
			ended := testkit.Later(func() ([]byte, error) { return io.ReadAll(out) }) // the child has the pipe as long as it runs
			testkit.Must(t, testkit.Within(t, "the end of the child", ended).Err)
			pool.Stop(0)
			pool.Wait(t.Context())
		})
	}
}

// TestCPUTime checks that the work of a process's child counts.
func TestCPUTime(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux is measured")
	}
	pids := make(chan int, 1)
	pool := process.New(testkit.Quiet)
	pool.Start(func() process.Run {
		cmd := exec.CommandContext(context.Background(), "/bin/sh", "-c", `"$0" & exec cat`, os.Args[0])
		cmd.Env = command("spinning").Env
		return process.Run{Cmd: cmd, Watch: func(_ context.Context, _ *slog.Logger, pid int) error {
			pids <- pid
			return nil
		}}
	})
	pid := testkit.Within(t, "the start", pids)
	testkit.Eventually(t, "the child has used the CPU", func() bool {
		used, ok := process.CPUTime(pid)
		return ok && used >= 200*time.Millisecond
	})
	pool.Stop(testkit.Patience)
	pool.Wait(t.Context())
	if used, ok := process.CPUTime(math.MaxInt32); ok {
		t.Errorf("a group that does not exist has used %v", used)
	}
}

// TestLines checks that each line of a process becomes one record, and that long lines are split.
func TestLines(t *testing.T) {
	log := &testkit.Journal{All: true}
	pool := process.New(slog.New(log))
	pool.Start(func() process.Run {
		return process.Run{Cmd: exec.CommandContext(context.Background(), "/bin/sh", "-c",
			`printf 'a\r\n\nbc\n%20000d\377' 7; exec cat`)}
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

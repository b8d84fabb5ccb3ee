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

	"github.com/mpreg/mpreg/internal/supervisor/process"
	"github.com/mpreg/mpreg/internal/testkit"
)

// role is the environment variable that turns the test binary into a child process.
const role = "PROCESS_TEST_ROLE"

func TestMain(m *testing.M) {
	act, ok := map[string]func(){
		"cooperative": func() {
			fmt.Fprintln(os.Stdout, "ready")
			_, _ = io.Copy(io.Discard, os.Stdin)
			fmt.Fprintln(os.Stdout, "leaves")
		},
		"stubborn": func() {
			fmt.Fprintln(os.Stdout, "ready")
			testkit.Delay(time.Hour)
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
		"printing": func() { fmt.Fprintf(os.Stdout, "a\r\n\nbc\n%20000d\377", 7) },
		"spinning": func() {
			for {
				runtime.Gosched()
			}
		},
		"parent": func() {
			cmd := command(os.Getenv("PROCESS_TEST_CHILD"))
			cmd.Stdout = os.Stdout
			if _, err := process.Start(cmd, testkit.Quiet); err == nil {
				fmt.Fprintln(os.Stdout, "ready")
			}
			testkit.Delay(time.Hour)
		},
	}[os.Getenv(role)]
	if ok {
		act()
		return
	}
	testkit.Main(m)
}

// command returns a command that runs this program in a role.
func command(as string) *exec.Cmd {
	cmd := exec.CommandContext(context.Background(), os.Args[0])
	cmd.Env = append(os.Environ(), role+"="+as)
	return cmd
}

func start(t *testing.T, cmd *exec.Cmd, log *slog.Logger) *process.Process {
	t.Helper()
	p, err := process.Start(cmd, log)
	testkit.Must(t, err)
	return p
}

// TestStop checks that a process exits when its standard input closes, and that its output is
// logged.
func TestStop(t *testing.T) {
	log := &testkit.Journal{All: true}
	p := start(t, command("cooperative"), log.Logger())
	p.Stop(t.Context())
	testkit.Must(t, p.Wait())
	if got, want := log.Take(), []string{"INFO worker process started", "INFO ready", "INFO leaves"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestKillAfterIgnoredStop checks that a process that ignores Stop is killed.
func TestKillAfterIgnoredStop(t *testing.T) {
	log := &testkit.Journal{All: true}
	p := start(t, command("stubborn"), log.Logger())
	log.Await(t, "INFO ready")
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	p.Stop(ctx)
	if err := p.Wait(); !errors.Is(err, process.ErrIgnoredStop) {
		t.Errorf("got %v, want %v", err, process.ErrIgnoredStop)
	}
}

// TestFailure checks that the last line of a failing process is logged and quoted.
func TestFailure(t *testing.T) {
	log := &testkit.Journal{All: true}
	err := start(t, command("broken"), log.Logger()).Wait()
	if got := fmt.Sprint(err); !strings.HasPrefix(got, "exit status 3 (last output") || !strings.HasSuffix(got, `: "out of memory")`) {
		t.Errorf("got %v, want the prefix %q and the suffix %s", err, "exit status 3 (last output", `: "out of memory")`)
	}
	log.Await(t, "INFO out of memory")
}

func TestNoProcess(t *testing.T) {
	for want, cmd := range map[string]*exec.Cmd{
		"/no/such/program":                  {Path: "/no/such/program"},
		"the command's Stdin must be unset": {Path: os.Args[0], Stdin: strings.NewReader("")},
	} {
		if _, err := process.Start(cmd, testkit.Quiet); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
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
			parent.Env = append(parent.Env, "PROCESS_TEST_CHILD="+child)
			stdout, err := parent.StdoutPipe()
			testkit.Must(t, err)
			testkit.Must(t, parent.Start())
			out := bufio.NewReader(stdout)
			for range 2 { // from the parent and from its descendant
				if line, err := out.ReadString('\n'); line != "ready\n" {
					t.Fatalf("got %q, %v; want %q", line, err, "ready\n")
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
	for want, end := range map[string]func(*process.Process, *exec.Cmd){
		"signal: killed (":          func(_ *process.Process, cmd *exec.Cmd) { _ = cmd.Process.Kill() },
		"killed by the node: stuck": func(p *process.Process, _ *exec.Cmd) { p.Kill(errors.New("stuck")) },
	} {
		r, w, err := os.Pipe()
		testkit.Must(t, err)
		defer r.Close()
		cmd := command("launcher")
		cmd.Stdout = w
		p := start(t, cmd, testkit.Quiet)
		_ = w.Close()
		out := bufio.NewReader(r)
		_, _ = out.ReadString('\n') // the child is running
		end(p, cmd)
		if err := p.Wait(); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		ended := testkit.Later(func() ([]byte, error) { return io.ReadAll(out) }) // the child has the pipe as long as it runs
		testkit.Must(t, testkit.Within(t, "the end of the child", ended).Err)
	}
}

// TestCPUTime checks that the work of a process's child counts.
func TestCPUTime(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux is measured")
	}
	cmd := exec.CommandContext(context.Background(), "/bin/sh", "-c", `"$0" & exec cat`, os.Args[0])
	cmd.Env = command("spinning").Env
	p := start(t, cmd, testkit.Quiet)
	testkit.Eventually(t, "the child has used the CPU", func() bool {
		used, ok := process.CPUTime(p.PID())
		return ok && used >= 200*time.Millisecond
	})
	p.Stop(t.Context())
	testkit.Must(t, p.Wait())
	if used, ok := process.CPUTime(math.MaxInt32); ok {
		t.Errorf("a group that does not exist has used %v", used)
	}
}

// TestLines checks that each line of a process becomes one record, and that long lines are split.
func TestLines(t *testing.T) {
	log := &testkit.Journal{All: true}
	testkit.Must(t, start(t, command("printing"), log.Logger()).Wait())
	var got []string
	for _, line := range log.Take() {
		if text, ok := strings.CutPrefix(line, "INFO "); ok && !strings.HasPrefix(text, "worker process") {
			got = append(got, strings.TrimSpace(text))
		}
	}
	if want := "a|bc||7\uFFFD"; strings.Join(got, "|") != want {
		t.Errorf("got %q, want %q", strings.Join(got, "|"), want)
	}
}

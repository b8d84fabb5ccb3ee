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
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg/internal/supervisor/process"
	"github.com/mpreg/mpreg/internal/testkit"
)

// role is the variable that makes this program a process of a crew.
const role = "CREW_TEST_ROLE"

func TestMain(m *testing.M) {
	act, ok := map[string]func(){
		"obedient": func() {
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
		"employer": func() {
			process.New(testkit.Quiet).Start(func() (*exec.Cmd, func()) {
				cmd := command(os.Getenv("CREW_TEST_CHILD"))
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

// keep has a crew keep a process, and returns what is called at each of its ends.
func keep(c *process.Pool, as string) (starts, ends <-chan struct{}) {
	began, ended := make(chan struct{}, 100), make(chan struct{}, 100)
	c.Start(func() (*exec.Cmd, func()) {
		began <- struct{}{}
		return command(as), func() { ended <- struct{}{} }
	})
	return began, ended
}

// logged waits until the log has a line with this text, and returns all lines since the last time.
func logged(t *testing.T, log *testkit.Journal, text string) string {
	t.Helper()
	var all strings.Builder
	testkit.Eventually(t, "the log has "+text, func() bool {
		for _, line := range log.Take() {
			all.WriteString(line + "\n")
		}
		return strings.Contains(all.String(), text)
	})
	return all.String()
}

// TestLeave: a process ends when its standard input does, and what it prints is in the log.
func TestLeave(t *testing.T) {
	log := &testkit.Journal{All: true}
	c := process.New(log.Logger())
	starts, ends := keep(c, "obedient")
	logged(t, log, "INFO ready")
	c.Stop(testkit.Patience)
	c.Wait(t.Context())
	if got := log.Take(); len(got) != 1 || got[0] != "INFO leaves" {
		t.Errorf("got %q", got)
	}
	if len(starts) != 1 || len(ends) != 1 {
		t.Errorf("%d starts and %d ends", len(starts), len(ends))
	}
}

// TestStubborn: a process that does not end by itself is killed, at the latest when the program has no
// more time for it.
func TestStubborn(t *testing.T) {
	for name, test := range map[string]struct {
		within, patience time.Duration
	}{
		"after its time":        {time.Millisecond, time.Hour},
		"when there is no more": {time.Hour, time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			log := &testkit.Journal{All: true}
			c := process.New(log.Logger())
			keep(c, "stubborn")
			logged(t, log, "INFO ready")
			c.Stop(test.within)
			ctx, cancel := context.WithTimeout(t.Context(), test.patience)
			defer cancel()
			c.Wait(ctx)
			if got := log.Take(); len(got) != 1 || !strings.HasPrefix(got[0], "WARN worker process is killed") {
				t.Errorf("got %q", got)
			}
		})
	}
}

// TestAgain: a process that fails is started again after pauses that grow, and its last words are logged.
func TestAgain(t *testing.T) {
	log := &testkit.Journal{All: true}
	c := process.New(log.Logger())
	starts, ends := keep(c, "broken")
	for range 3 {
		testkit.Within(t, "a start", starts)
		testkit.Within(t, "an end", ends)
	}
	lines := logged(t, log, "pause=400ms")
	for _, want := range []string{"INFO out of memory\n", `err=exit status 3, after "out of memory"`, "pause=100ms", "pause=200ms"} {
		if !strings.Contains(lines, want) {
			t.Errorf("%q is missing in\n%s", want, lines)
		}
	}
	c.Stop(testkit.Patience)
	c.Wait(t.Context())
}

// TestNoProcess: a command that can't run is tried again, too.
func TestNoProcess(t *testing.T) {
	for want, cmd := range map[string]*exec.Cmd{
		"there is no command":               nil,
		"no such file":                      {Path: "/no/such/program"},
		"its standard input has to be free": {Path: os.Args[0], Stdin: strings.NewReader("")},
	} {
		log := new(testkit.Journal)
		c := process.New(log.Logger())
		c.Start(func() (*exec.Cmd, func()) { return cmd, func() {} })
		logged(t, log, want)
		c.Stop(0)
		c.Wait(t.Context())
	}
}

// TestOrphans: no process outlives this program, even if this program is killed. A process that does not
// read its standard input is ended by Linux.
func TestOrphans(t *testing.T) {
	children := []string{"obedient"}
	if runtime.GOOS == "linux" {
		children = append(children, "stubborn")
	}
	for _, child := range children {
		t.Run(child, func(t *testing.T) {
			employer := command("employer")
			employer.Env = append(employer.Env, "CREW_TEST_CHILD="+child)
			stdout, err := employer.StdoutPipe()
			testkit.Must(t, err)
			testkit.Must(t, employer.Start())
			out := bufio.NewReader(stdout)
			if line, err := out.ReadString('\n'); line != "ready\n" {
				t.Fatalf("got %q, %v", line, err)
			}
			testkit.Must(t, employer.Process.Kill())
			ended := testkit.Later(func() ([]byte, error) { return io.ReadAll(out) }) // the child has the pipe as long as it runs
			testkit.Must(t, testkit.Within(t, "the end of the child", ended).Err)
			_ = employer.Wait()
		})
	}
}

// TestLines: each line is a record, however it comes, and a long one is several.
func TestLines(t *testing.T) {
	log := &testkit.Journal{All: true}
	c := process.New(slog.New(log))
	c.Start(func() (*exec.Cmd, func()) {
		return exec.CommandContext(context.Background(), "/bin/sh", "-c", `printf 'a\r\n\nb'; printf 'c\n%20000d' 7; printf '\377'; exec cat`), func() {}
	})
	lines := logged(t, log, "bc")
	c.Stop(testkit.Patience)
	c.Wait(t.Context())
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

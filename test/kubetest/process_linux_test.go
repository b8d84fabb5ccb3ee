package kubetest_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// output runs a command, and returns its standard output. An error includes its standard error.
func output(ctx context.Context, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

// shell runs commands that must succeed, and returns their output.
func shell(t *testing.T, commands string) string {
	t.Helper()
	out, err := output(t.Context(), "sh", "-ec", commands)
	testkit.Must(t, err)
	return out
}

// await repeats a check until it succeeds, and otherwise reports its last error.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for err := check(); err != nil; err = check() {
		if !pause(ctx, 500*time.Millisecond) {
			t.Fatalf("timed out waiting for %s: %v", what, err)
		}
	}
}

// pause waits for d, and reports whether ctx is still live.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// repeat calls f in the background, with a pause after each call. The returned function, which also runs when the test
// ends, waits for the current call and stops.
func repeat(t *testing.T, interval time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for f(); pause(ctx, interval); {
			f()
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// openLog opens the log of a process for appending.
func openLog(name string) (*os.File, error) {
	return os.OpenFile(filepath.Join(os.Getenv(logsVariable), name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

// logTail returns the last lines of a log.
func logTail(name string) string {
	text, _ := os.ReadFile(filepath.Join(os.Getenv(logsVariable), name+".log"))
	lines := strings.SplitAfter(string(text), "\n")
	return strings.Join(lines[max(0, len(lines)-15):], "")
}

// daemon starts a program that must run until the test ends.
func daemon(t *testing.T, name string, cmd *exec.Cmd) {
	t.Helper()
	log, err := openLog(name)
	testkit.Must(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	testkit.Must(t, cmd.Start())
	var running sync.WaitGroup
	running.Go(func() {
		if err := cmd.Wait(); t.Context().Err() == nil {
			t.Errorf("%s has exited: %v\n%s", name, err, logTail(name))
		}
	})
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		running.Wait()
	})
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	testkit.Must(t, err)
	return string(text)
}

// writeFile creates a file and its directory, and returns its name.
func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	testkit.Must(t, os.MkdirAll(filepath.Dir(name), 0o755))
	testkit.Must(t, os.WriteFile(name, []byte(text), 0o644))
	return name
}

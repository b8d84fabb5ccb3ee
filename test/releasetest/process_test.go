package releasetest_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// patience bounds each wait. What is waited for takes moments; the rest is for
// machines that are busy.
const patience = time.Minute

// process is a program that runs until the test ends, if not before.
type process struct {
	t      *testing.T
	name   string
	cmd    *exec.Cmd
	in     io.WriteCloser
	lines  *bufio.Reader
	errors sharedText
	ended  bool
}

// sharedText is output that a test can read while a process writes it.
type sharedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *sharedText) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *sharedText) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// start runs a program in a directory of its own. Its configuration is the file .env
// there, and nothing of this process's.
func start(t *testing.T, env, program string, args ...string) *process {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".env"), []byte(env), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &process{t: t, name: filepath.Base(program) + " " + strings.Join(args, " "), cmd: exec.Command(program, args...)}
	p.cmd.Dir, p.cmd.Env, p.cmd.Stderr = dir, environ(), &p.errors
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p.lines = bufio.NewReader(out)
	t.Cleanup(func() {
		if !p.ended {
			_ = p.cmd.Process.Kill()
			_ = p.cmd.Wait()
		}
		if t.Failed() {
			t.Logf("%s said:\n%s", p.name, p.errors.String())
		}
	})
	return p
}

// environ returns the process environment without its mpreg settings, plus extra.
func environ(extra ...string) []string {
	return append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "MPREG_") }), extra...)
}

// line reads a line of what the process prints.
func (p *process) line() string {
	p.t.Helper()
	defer p.limit().Stop()
	line, err := p.lines.ReadString('\n')
	if err != nil {
		p.t.Fatalf("%s: no line on standard output: %v", p.name, err)
	}
	return strings.TrimSuffix(line, "\n")
}

// rest waits until the process has ended well, and returns what it printed last.
func (p *process) rest() string {
	p.t.Helper()
	defer p.limit().Stop()
	out, err := io.ReadAll(p.lines)
	p.ended = true
	if waited := p.cmd.Wait(); waited != nil || err != nil {
		p.t.Errorf("%s: %v, %v", p.name, waited, err)
	}
	return string(out)
}

// limit kills the process if it takes longer than anything should.
func (p *process) limit() *time.Timer {
	return time.AfterFunc(patience, func() { _ = p.cmd.Process.Kill() })
}

// drain tells a node to stop.
func (p *process) drain() {
	p.t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		p.t.Fatal(err)
	}
}

// eof ends the standard input, which ends a program that goes on until then.
func (p *process) eof() { _ = p.in.Close() }

// run runs a program to its end, and returns what it printed.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	return start(t, "", program, args...).rest()
}

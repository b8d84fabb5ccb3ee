package supervisortest_test

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// awaitStatus waits until the only slot has the given state and process.
func (p *puppets) awaitStatus(state string, pid int) (w mpreg.WorkerStatus) {
	p.t.Helper()
	testkit.Eventually(p.t, "the worker is "+state, func() bool {
		w = p.server.Status().Workers[0]
		return w.State == state && w.PID == pid
	})
	return w
}

func expectHistory(t *testing.T, w mpreg.WorkerStatus, restarts, crashes int, lastExit string) {
	t.Helper()
	if w.Restarts != restarts || w.Crashes != crashes || w.RecentCrashes != crashes ||
		!strings.HasPrefix(w.LastExit, lastExit) || w.LastExitAt.IsZero() != (lastExit == "") {
		t.Errorf("got %+v, want %d restarts, %d crashes and the exit %q", w, restarts, crashes, lastExit)
	}
}

func TestStatus(t *testing.T) {
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)

	killed := p.next("")
	p.awaitStatus("starting", killed.pid)
	killed.Register(offerF)
	w := p.awaitStatus("running", killed.pid)
	expectHistory(t, w, 0, 0, "")
	if w.Command != "sh" || w.Started.IsZero() || (w.MemoryBytes > 0) != (runtime.GOOS == "linux") {
		t.Errorf("got %+v, want the command sh, its start and its memory", w)
	}

	killed.end(syscall.SIGKILL)
	recycled := p.next(offerF)
	expectHistory(t, p.awaitStatus("running", recycled.pid), 1, 1, "signal: killed (")

	p.expectServing(recycled, "f")
	recycled.end(syscall.SIGTERM)
	old := p.next(offerF)
	expectHistory(t, p.awaitStatus("running", old.pid), 2, 1, "exit status 0")

	replaced := p.replace(t.Context())
	next := p.next(offerF)
	testkit.Must(t, testkit.Within(t, "the replacement", replaced))
	expectHistory(t, p.awaitStatus("running", next.pid), 2, 1, "exit status 0")

	replaced = p.replace(t.Context())
	last := p.next("")
	next.end(syscall.SIGKILL)
	expectHistory(t, p.awaitStatus("starting", last.pid), 2, 2, "signal: killed (")

	testkit.Must(t, p.stop())
	p.expectFailure(replaced, "draining")
	expectHistory(t, p.awaitStatus("stopped", 0), 2, 2, "signal: killed (")
}

func TestStatusOfMissingProgram(t *testing.T) {
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	program := filepath.Join(t.TempDir(), "missing")
	testkit.Must(t, p.server.Supervise(1, func() *exec.Cmd { return exec.CommandContext(context.Background(), program) }, "zone=a"))
	w := p.awaitStatus("restarting", 0)
	if w.Command != "missing" || strings.Join(w.Locs, ",") != "zone=a" || w.Crashes == 0 || w.LastExit != "fork/exec: no such file or directory" {
		t.Errorf("got %+v", w)
	}
}

func TestConnectionRecordsHavePID(t *testing.T) {
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)
	w := p.next(offerF)
	testkit.Must(t, w.Close())
	p.log.Await(t, "worker disconnected")
	lines := p.log.Take()
	for _, message := range []string{"INFO worker registered functions", "INFO worker disconnected"} {
		if !slices.ContainsFunc(lines, func(line string) bool {
			return strings.HasPrefix(line, message) && strings.HasSuffix(line, fmt.Sprint(" pid=", w.pid))
		}) {
			t.Errorf("no %q with the PID %d in %q", message, w.pid, lines)
		}
	}
}

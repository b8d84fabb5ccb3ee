package supervisortest_test

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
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
	testkit.Slow(t)
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)

	killed := p.next("")
	p.awaitStatus("starting", killed.pid)
	killed.Register(offerF)
	w := p.awaitStatus("running", killed.pid)
	expectHistory(t, w, 0, 0, "")
	if !strings.HasPrefix(w.Command, "supervisortest") || w.Started.IsZero() || (w.MemoryBytes > 0) != (runtime.GOOS == "linux") {
		t.Errorf("got %+v, want the test binary, its start and its memory", w)
	}

	killed.kill()
	recycled := p.next(offerF)
	expectHistory(t, p.awaitStatus("running", recycled.pid), 1, 1, killedReason())

	p.expectServing(recycled, "f")
	recycled.exit()
	old := p.next(offerF)
	expectHistory(t, p.awaitStatus("running", old.pid), 2, 1, "exit status 0")

	replaced := p.replace(t.Context())
	next := p.next(offerF)
	testkit.Must(t, testkit.Within(t, "the replacement", replaced))
	expectHistory(t, p.awaitStatus("running", next.pid), 2, 1, "exit status 0")

	replaced = p.replace(t.Context())
	last := p.next("")
	next.kill()
	expectHistory(t, p.awaitStatus("starting", last.pid), 2, 2, killedReason())

	testkit.Must(t, p.stop())
	p.expectFailure(replaced, "draining")
	expectHistory(t, p.awaitStatus("stopped", 0), 2, 2, killedReason())
}

// TestLingeringWorkerIsReplaced stops a worker during a call that keeps it alive.
func TestLingeringWorkerIsReplaced(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	p.supervise(1)
	old := p.next(offerF)
	result := p.call(t.Context(), "f")
	call := old.NextCall()
	old.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
	expectListed := func(want ...any) {
		testkit.Eventually(t, fmt.Sprint(want...), func() bool {
			var got []any
			for _, w := range p.server.Status().Workers {
				got = append(got, w.State, w.PID)
			}
			return slices.Equal(got, want)
		})
	}

	next := p.next("")
	expectListed("running", old.pid, "standby", next.pid)
	next.Register(offerF)
	p.expectServing(next, "f")
	expectListed("running", next.pid, "draining", old.pid)
	old.Respond(call, "1")
	testkit.Must(t, testkit.Within(t, "the result", result).Err)
	expectListed("running", next.pid)
}

func TestMemoryCountsSharedPagesOnce(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports memory")
	}
	p := newPuppets(t, mpreg.Config{})
	testkit.Must(t, p.server.Supervise(1, func() *exec.Cmd {
		cmd := exec.CommandContext(context.Background(), "/bin/sh", "-c",
			`model=$(head -c 10000000 /dev/zero | tr '\0' x); exec 3<&0; for i in 1 2 3 4 5 6 7 8; do (read -r _ <&3) & done; echo; wait`)
		cmd.Stdout = p
		return cmd
	}))
	testkit.Within(t, "the forks", p.started)
	testkit.Eventually(t, "about 10 MB", func() bool {
		used := p.server.Status().Workers[0].MemoryBytes
		return 10e6 < used && used < 60e6
	})
}

func TestStatusOfMissingProgram(t *testing.T) {
	t.Parallel()
	p := newPuppets(t, mpreg.Config{})
	program := filepath.Join(t.TempDir(), "missing")
	testkit.Must(t, p.server.Supervise(1, func() *exec.Cmd { return exec.CommandContext(context.Background(), program) }, "zone=a"))
	w := p.awaitStatus("restarting", 0)
	want := "fork/exec: no such file or directory"
	if runtime.GOOS == "windows" {
		want = exec.ErrNotFound.Error()
	}
	if w.Command != "missing" || strings.Join(w.Locs, ",") != "zone=a" || w.Crashes == 0 || w.LastExit != want {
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

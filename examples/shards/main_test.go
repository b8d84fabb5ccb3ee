package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

const childVariable = "SHARDS_TEST_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) != "" {
		main()
		return
	}
	testkit.Main(m)
}

// A load adds 1 to each of several counters, again and again, and keeps the totals that were acknowledged.
type load struct {
	t       *testing.T
	client  *mpreg.Client
	writes  atomic.Int64
	stopped atomic.Bool
	running sync.WaitGroup

	mu     sync.Mutex
	totals map[string][]int
}

const loadedCounters = 100

func counterName(i int) string { return fmt.Sprint("counter-", i%loadedCounters) }

func startLoad(t *testing.T, client *mpreg.Client) *load {
	l := &load{t: t, client: client, totals: make(map[string][]int)}
	for range 8 {
		l.running.Go(func() {
			for !l.stopped.Load() && !t.Failed() {
				l.write(counterName(int(l.writes.Add(1))))
			}
		})
	}
	t.Cleanup(l.stop)
	return l
}

func (l *load) write(name string) {
	total, err := mpreg.Call[int](context.WithoutCancel(l.t.Context()), l.client, "add", name, 1)
	if err != nil {
		l.t.Errorf("%s: %v", name, err)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.totals[name] = append(l.totals[name], total)
}

// round waits until each counter has had some more writes.
func (l *load) round() {
	enough := l.writes.Load() + 3*loadedCounters
	testkit.Eventually(l.t, "more writes", func() bool { return l.writes.Load() >= enough || l.t.Failed() })
}

func (l *load) stop() {
	l.stopped.Store(true)
	l.running.Wait()
}

// check wants the totals of each counter to be 1, 2, 3 and so on. A lost write repeats one, and a repeated write skips one.
func (l *load) check() {
	l.stop()
	for name, totals := range l.totals {
		slices.Sort(totals)
		for i, total := range totals {
			if total != i+1 {
				l.t.Fatalf("%s: write %d of %d has the total %d", name, i+1, len(totals), total)
			}
		}
	}
}

// A fleet runs the program as processes on fixed ports.
type fleet struct {
	t         *testing.T
	source    string // of the database
	addresses []string
	processes map[int]*exec.Cmd
}

func newFleet(t *testing.T, n int, source string) *fleet {
	f := &fleet{t: t, source: source, processes: make(map[int]*exec.Cmd)}
	for range n {
		f.addresses = append(f.addresses, "127.0.0.1:"+testkit.FreePort(t))
	}
	return f
}

func (f *fleet) urls() string { return "ws://" + strings.Join(f.addresses, ",ws://") }

func (f *fleet) start(i int) {
	_, port, _ := net.SplitHostPort(f.addresses[i])
	cmd := exec.CommandContext(f.t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), childVariable+"=1", fmt.Sprint("MPREG_NAME=node-", i), "MPREG_PORT="+port, "MPREG_PEERS="+f.urls())
	cmd.Env = append(cmd.Env, "SHARDS_DATABASE="+f.source)
	cmd.Stderr = f.t.Output()
	if err := cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	f.processes[i] = cmd
	f.t.Cleanup(func() { _ = cmd.Wait() })
}

func (f *fleet) awaitReady(i int) {
	testkit.Eventually(f.t, "a ready process", func() bool {
		response, err := http.Get("http://" + f.addresses[i] + "/readyz")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}

func (f *fleet) awaitExit(i int) {
	if err := f.processes[i].Wait(); err != nil {
		f.t.Fatalf("process %d: %v", i, err)
	}
}

func (f *fleet) terminate(i int) {
	if err := f.processes[i].Process.Signal(syscall.SIGTERM); err != nil {
		f.t.Fatal(err)
	}
	f.awaitExit(i)
}

// drain does what the command mpreg drain does.
func (f *fleet) drain(i int) {
	client := mpreg.NewClient("ws://"+f.addresses[i], mpreg.OnNode(fmt.Sprint("node-", i)))
	defer client.Close()
	members, err := mpreg.Call[[]mpreg.Member](f.t.Context(), client, "mpreg.peers")
	if err == nil {
		_, err = client.Call(f.t.Context(), "mpreg.drain", members[0].ID)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.awaitExit(i)
}

func TestProcessesLoseNoWrite(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("no SIGTERM")
	}
	forEachDatabase(t, restartProcessesUnderLoad)
}

func restartProcessesUnderLoad(t *testing.T, source string) {
	f := newFleet(t, 4, source)
	f.start(0)
	f.start(1)
	f.awaitReady(0)
	f.awaitReady(1)
	client := mpreg.NewClient(f.urls())
	defer client.Close()
	l := startLoad(t, client)
	join := func(i int) {
		l.round()
		f.start(i)
		f.awaitReady(i)
		l.round()
	}
	join(2)
	join(3)
	f.drain(1)
	l.round()
	f.terminate(3)
	join(1)
	for i := range 3 {
		f.terminate(i)
		join(i)
	}
	l.check()
}

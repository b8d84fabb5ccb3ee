package memorytest_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

const benchLimit = 32 << 20

// nodeVariable makes the test binary serve as the benchmark's node.
const nodeVariable = "MPREG_TEST_MEMORY_NODE"

func TestMain(m *testing.M) {
	if role := os.Getenv(roleVariable); role != "" {
		if err := playRole(role); err != nil {
			panic(err)
		}
		return
	}
	if os.Getenv(nodeVariable) == "" {
		testkit.Main(m)
	}
	node, err := newNode(benchLimit)
	if err != nil {
		panic(err)
	}
	go func() {
		if node.Ready(context.Background()) == nil {
			_, _ = fmt.Fprintln(os.Stdout, node.URL())
		}
	}()
	panic(node.Serve(context.Background()))
}

func BenchmarkPeakMemory(b *testing.B) {
	for _, s := range scenarios(benchLimit) {
		for name, connect := range transports {
			b.Run(s.name+"/"+name, func(b *testing.B) {
				peak := 0.0
				for b.Loop() {
					peak = max(peak, peakMemory(b, s, connect))
				}
				b.ReportMetric(peak, "peak/limit")
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

// peakMemory returns the peak resident memory of a new node above idle, as a multiple of the limit.
func peakMemory(b *testing.B, s scenario, connect transport) float64 {
	b.Helper()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	node := exec.CommandContext(ctx, os.Args[0])
	node.Env = append(os.Environ(), nodeVariable+"=1")
	stdout, err := node.StdoutPipe()
	testkit.Must(b, err)
	testkit.Must(b, node.Start())
	url, err := bufio.NewReader(stdout).ReadString('\n')
	testkit.Must(b, err)
	idle := memoryOf(b, node.Process.Pid, "VmRSS")

	n := &network{url: strings.TrimSpace(url), connect: new(net.Dialer).DialContext, closed: ctx}
	callAll, err := s.start(ctx, n, connect)
	testkit.Must(b, err)
	callAll()
	testkit.Delay(3 * time.Second)
	peak := memoryOf(b, node.Process.Pid, "VmHWM")
	cancel()
	n.callers.Wait()
	_ = node.Wait() // it was killed
	return float64(peak-idle) / benchLimit
}

// memoryOf returns a field of a process's status, in bytes.
func memoryOf(tb testing.TB, pid int, field string) int64 {
	tb.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	testkit.Must(tb, err)
	_, text, _ := strings.Cut(string(status), field+":")
	var kib int64
	_, err = fmt.Sscan(text, &kib)
	testkit.Must(tb, err)
	return kib << 10
}

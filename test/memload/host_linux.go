package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"os"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/mpreg/mpreg"
)

// A task tells a function what to do.
type task struct {
	Sent        int64 // when the caller sent it, in Unix nanoseconds
	Delay, Gap  time.Duration
	Size, Items int
	Upload      []byte
}

// A hostReport is what the host knows at its end.
type hostReport struct {
	Starts         []time.Duration // from sending a call to the start of its function
	Cycles, Forced uint64
	CPU            time.Duration
	PeakMiB        int64
}

// hostReplies is the number of lines that a host prints: its URL, the confirmation of its reset, and its report.
const hostReplies = 3

// runHost is an application that embeds a node, with default settings unless the workload has -buffer. A line of its input
// resets its counters, and it reports at the end of that input.
func runHost(w *workload) error {
	if w.cache > 0 {
		data, err := hostData(w.kind, w.bytes(w.cache))
		if err != nil {
			return err
		}
		defer runtime.KeepAlive(data)
		runtime.GC()
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server, err := mpreg.NewServer(mpreg.Config{SendBufferBytes: w.buffer},
		mpreg.WithListener(listener), mpreg.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, nil))))
	if err != nil {
		return err
	}
	var s service
	server.MustRegister("call", s.call)
	server.MustRegister("stream", s.stream)
	go func() { _ = server.Serve(ctx) }() // the callers notice a failure
	if w.garbage > 0 {
		go makeGarbage(ctx, w.garbage)
	}
	_, _ = fmt.Fprintln(os.Stdout, "ws://"+listener.Addr().String())

	input := bufio.NewScanner(os.Stdin)
	input.Scan()
	s.takeStarts()
	before := usage()
	_, _ = fmt.Fprintln(os.Stdout)
	input.Scan()
	report := usage()
	report.Cycles -= before.Cycles
	report.Forced -= before.Forced
	report.CPU -= before.CPU
	report.Starts = s.takeStarts()
	return json.NewEncoder(os.Stdout).Encode(report)
}

// usage returns what the process has used since its start.
func usage() (r hostReport) {
	samples := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/cycles/forced:gc-cycles"}}
	metrics.Read(samples)
	r.Cycles = samples[0].Value.Uint64()
	r.Forced = samples[1].Value.Uint64()

	// A figure that cannot be read stays 0.
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	r.CPU = time.Duration(u.Utime.Nano() + u.Stime.Nano())
	status, _ := os.ReadFile("/proc/self/status")
	_, peakKiB, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(peakKiB, &r.PeakMiB)
	r.PeakMiB >>= 10
	return r
}

// A service has the host's functions, and records when they start.
type service struct {
	mu     sync.Mutex
	starts []time.Duration
}

func (s *service) call(t task) []byte {
	s.begin(&t)
	runtime.KeepAlive(t.Upload)
	return touch(make([]byte, t.Size))
}

func (s *service) stream(t task) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		s.begin(&t)
		for i := 0; i < t.Items && yield(touch(make([]byte, t.Size)), nil); i++ {
			pause(t.Gap)
		}
	}
}

func (s *service) begin(t *task) {
	s.mu.Lock()
	s.starts = append(s.starts, time.Since(time.Unix(0, t.Sent)))
	s.mu.Unlock()
	pause(t.Delay)
}

func (s *service) takeStarts() []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	starts := s.starts
	s.starts = nil
	return starts
}

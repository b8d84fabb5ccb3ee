package chaos_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"time"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg"
)

// nodeVariable has a nodeRole, as JSON, in the environment of a process of this test binary that is a
// node of a soak.
const nodeVariable = "CHAOS_NODE"

// nodeRole is what a node of a soak is told.
type nodeRole struct {
	Index  int
	Seed   uint64 // of the functions
	Hooks  uint64 // the seed of the hooks
	Ports  []int  // of all nodes
	Ledger string // the file for the starts of functions
	Logs   bool
}

func nodeURL(port int) string { return fmt.Sprintf("ws://127.0.0.1:%d", port) }

// soakFunctions returns the functions of a soak. The first node, which is never killed, offers them all
// with all locs. The last node registers every third of them otherwise than the other nodes do.
func soakFunctions(seed uint64, nodes int) []*function {
	r := rand.New(rand.NewPCG(seed, 4))
	all := newFunctions(r, nodes)
	diversify(r, all, nodes)
	for i, f := range all {
		f.offers[0] = []string{"cpu", "data", "gpu"}
		if f.odd = ""; i%3 == 0 {
			f.odd = nodeName(nodes - 1)
		}
	}
	return all
}

// playNode is the main function of a node. It returns when the standard input has ended, so that the
// node does not outlive the test, and the node has drained.
func playNode(role string) error {
	var r nodeRole
	if err := json.Unmarshal([]byte(role), &r); err != nil {
		return err
	}
	file, err := os.OpenFile(r.Ledger, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = errors.Join(r.serve(file, os.Stdin, os.Stdout), file.Close())
	return errors.Join(err, goleak.Find())
}

func (r nodeRole) serve(starts io.Writer, in io.Reader, out io.Writer) error {
	l := newLedger()
	l.file, l.keeper = starts, new(keeper)
	hooks := hooksOf(r.Hooks, r.Index)
	cfg := mpreg.Config{Name: nodeName(r.Index), Host: "127.0.0.1", Port: r.Ports[r.Index]}
	for i, port := range r.Ports {
		if i != r.Index {
			cfg.Peers = append(cfg.Peers, nodeURL(port))
		}
	}
	server, err := mpreg.NewServer(cfg, hooks.options(l.keeper, r.Logs)...)
	if err != nil {
		return err
	}
	hooks.attach(l.keeper, server)
	functions := soakFunctions(r.Seed, len(r.Ports))
	for _, f := range functions {
		if err := f.register(r.Index, server, l); err != nil {
			return err
		}
	}
	if err := errors.Join(server.Register("usage", measureUsage), server.Register("kept", l.keeper.verify)); err != nil {
		return err
	}

	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx) }()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, in)
		stop()
	}()
	if err := server.Ready(ctx); err != nil {
		stop()
		return errors.Join(err, <-served)
	}
	fmt.Fprintln(out, "ready")
	for turn := 0; ctx.Err() == nil; turn++ {
		if err := functions[turn%len(functions)].replace(r.Index, server, l); err != nil {
			stop()
			return errors.Join(err, <-served)
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	err = <-served
	<-ended
	if problems := l.keeper.verify().Problems; len(problems) > 0 {
		err = errors.Join(err, fmt.Errorf("%d %s, first %s", len(problems), recycled, problems[0]))
	}
	return err
}

// usage is what a process uses when it is at rest.
type usage struct {
	HeapKB      uint64 `json:"heap_kb"`
	Goroutines  int    `json:"goroutines"`
	Descriptors int    `json:"descriptors"`
}

func (u usage) String() string {
	return fmt.Sprintf("%.1f MB, %d goroutines, %d descriptors", float64(u.HeapKB)/1000, u.Goroutines, u.Descriptors)
}

func measureUsage() (usage, error) {
	runtime.GC()
	runtime.GC() // what pools hold goes with the second
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	open, err := os.ReadDir("/dev/fd")
	return usage{m.HeapAlloc / 1000, runtime.NumGoroutine(), len(open)}, err
}

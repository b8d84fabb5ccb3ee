//go:build unix

package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// program prepares a process of the program.
func program(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return exec.CommandContext(t.Context(), binary, args...) // TestMain makes it the program
}

// gone reports whether no process has this ID. An exited process keeps its ID
// until its parent waits for it.
func gone(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

// The program, run as a user would run it, starts three processes, prints the
// same results as the reference scan, and leaves no process behind.
func TestProgram(t *testing.T) {
	cmd := program(t)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("error %v\n%s", err, &stderr)
	}
	checkPrinted(t, string(out), scan(t), 3, 10, []string{"deadline", "timeout"})
	seen := map[int]bool{cmd.Process.Pid: true, os.Getpid(): true}
	for _, n := range printedNodes(string(out)) {
		if seen[n.pid] {
			t.Errorf("%s shares PID %d with another process", n.name, n.pid)
		}
		seen[n.pid] = true
		if !gone(n.pid) {
			t.Errorf("%s, PID %d, has outlived the program", n.name, n.pid)
		}
	}
}

// witness replaces standard output. When the results are printed, it asks each
// node for its name and PID.
type witness struct {
	bytes.Buffer
	t    *testing.T
	seen int // nodes
}

func (w *witness) Write(p []byte) (int, error) {
	n, err := w.Buffer.Write(p)
	if !bytes.Contains(p, []byte("The client sent one request to")) {
		return n, err
	}
	for _, node := range printedNodes(w.String()) {
		client := mpreg.NewClient(node.url).With(mpreg.OnNode(node.name))
		got, err := mpreg.Call[Place](w.t.Context(), client, "weigh", []Stats{})
		client.Close()
		if want := (Place{node.name, node.pid}); got != want || err != nil {
			w.t.Errorf("at %s there is %+v, error %v, want %+v", node.url, got, err, want)
		}
		w.seen++
	}
	return n, err
}

// The results do not depend on the number of nodes, and the nodes are still
// running when the results are printed.
func TestAsk(t *testing.T) {
	testkit.Slow(t)
	for _, nodes := range []int{1, 2, 8} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			out := &witness{t: t}
			if err := ask(t.Context(), out, options{nodes: nodes, question: "HTTP servers", limit: 30}); err != nil {
				t.Fatal(err)
			}
			checkPrinted(t, out.String(), scan(t), nodes, 30, []string{"http", "server"})
			if out.seen != nodes {
				t.Errorf("%d nodes were there, want %d", out.seen, nodes)
			}
		})
	}
}

// canceler replaces standard output. It cancels the context as soon as a node
// is listed.
type canceler struct {
	bytes.Buffer
	cancel context.CancelFunc
}

func (c *canceler) Write(p []byte) (int, error) {
	if nodeLine.Match(p) {
		c.cancel()
	}
	return c.Buffer.Write(p)
}

// If ask is canceled, before it begins or while it runs, it leaves no process
// behind.
func TestAskCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	out := &canceler{cancel: cancel}
	o := options{nodes: 3, question: "deadline", limit: 10}
	if err := ask(ctx, out, o); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled by the first node: error %v", err)
	}
	if nodes := printedNodes(out.String()); len(nodes) != 1 || !gone(nodes[0].pid) {
		t.Errorf("one node should have started and be gone: %+v", nodes)
	}
	out.Reset()
	if err := ask(ctx, out, o); !errors.Is(err, context.Canceled) || out.String() != intro {
		t.Errorf("canceled before: error %v, printed %q", err, out)
	}
}

// An unexpected node exit is an error and stops the other nodes.
func TestFleetLosesNode(t *testing.T) {
	ctx, nodes := newFleet(t.Context())
	for _, pkg := range []string{"strings", "context"} {
		if _, err := nodes.start(ctx, []string{pkg}); err != nil {
			t.Fatal(errors.Join(err, nodes.end()))
		}
	}
	lost := nodes.processes[0]
	if err := lost.cmd.Process.Kill(); err != nil {
		t.Error(err)
	}
	<-ctx.Done()
	err := nodes.end()
	if want := fmt.Sprintf("node-1 (PID %d) failed: signal: killed", lost.pid()); err == nil || err.Error() != want {
		t.Errorf("error %v, want %s", err, want)
	}
}

func TestFleetStartFails(t *testing.T) {
	ctx, nodes := newFleet(t.Context())
	p, err := nodes.start(ctx, []string{"no/such"})
	if p != nil || err == nil || !strings.HasPrefix(err.Error(), "node-1 (PID ") || !strings.HasSuffix(err.Error(), ") failed: exit status 1") {
		t.Errorf("%v, error %v", p, err)
	}
	if err := nodes.end(); err != nil {
		t.Error(err)
	}
}

// A node exits with status 0 on SIGTERM and when its parent is gone.
func TestNodeStops(t *testing.T) {
	for name, stop := range map[string]func(*os.Process, io.Closer) error{
		"SIGTERM":             func(p *os.Process, _ io.Closer) error { return p.Signal(syscall.SIGTERM) },
		"standard input ends": func(_ *os.Process, stdin io.Closer) error { return stdin.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			cmd := program(t, "-node", "alone", "strings")
			var stderr bytes.Buffer
			cmd.Stderr = &stderr
			stdin, err := cmd.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			stdout, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			out := bufio.NewReader(stdout)
			url, err := out.ReadString('\n')
			if err != nil {
				t.Fatal(err, cmd.Wait(), &stderr)
			}
			// A node ignores an interrupt.
			if err := cmd.Process.Signal(os.Interrupt); err != nil {
				t.Error(err)
			}
			client := mpreg.NewClient(strings.TrimSpace(url))
			defer client.Close()
			got, err := mpreg.Call[Place](t.Context(), client, "weigh", []Stats{})
			if diff := cmp.Diff(Place{"alone", cmd.Process.Pid}, got); diff != "" || err != nil {
				t.Errorf("error %v (-want +got):\n%s", err, diff)
			}

			if err := stop(cmd.Process, stdin); err != nil {
				t.Error(err)
			}
			rest, err := io.ReadAll(out)
			if ended := cmd.Wait(); ended != nil || err != nil || len(rest) > 0 || stderr.Len() > 0 {
				t.Errorf("ended with %v, then printed %q, error %v\n%s", ended, rest, err, &stderr)
			}
		})
	}
}

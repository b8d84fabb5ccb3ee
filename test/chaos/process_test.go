//go:build unix

package chaos_test

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// processes are the nodes of a soak, each a process of its own. Only the test's own goroutine uses them.
type processes struct {
	t       *testing.T
	seed    uint64
	starts  uint64 // so far; each start gets other hooks
	ports   []int
	ledgers []string // the files where the nodes record which functions they start
	nodes   []*nodeProcess
}

type nodeProcess struct {
	command *exec.Cmd
	input   io.Closer // its end is the node's
}

func startProcesses(t *testing.T, n int, seed uint64) *processes {
	t.Helper()
	p := &processes{t: t, seed: seed, nodes: make([]*nodeProcess, n)}
	dir := t.TempDir()
	for i := range n {
		port, _ := strconv.Atoi(testkit.FreePort(t))
		p.ports = append(p.ports, port)
		p.ledgers = append(p.ledgers, filepath.Join(dir, nodeName(i)))
	}
	for i := range n {
		p.start(i)
	}
	t.Cleanup(func() {
		for i, n := range p.nodes {
			if n != nil {
				p.thaw(i) // the test may have ended while the node was frozen
			}
			p.drain(i)
		}
	})
	return p
}

// start starts a node, and waits until it serves.
func (p *processes) start(i int) {
	p.t.Helper()
	binary, err := os.Executable()
	testkit.Must(p.t, err)
	role, err := json.Marshal(nodeRole{Index: i, Seed: p.seed, Hooks: p.seed + p.starts, Ports: p.ports, Ledger: p.ledgers[i], Logs: *logs})
	testkit.Must(p.t, err)
	p.starts++
	cmd := exec.Command(binary)
	cmd.Env = append(os.Environ(), nodeVariable+"="+string(role))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	testkit.Must(p.t, err)
	out, err := cmd.StdoutPipe()
	testkit.Must(p.t, err)
	testkit.Must(p.t, cmd.Start())
	p.nodes[i] = &nodeProcess{cmd, in}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		p.t.Fatalf("%s did not start: %q, %v", nodeName(i), line, err)
	}
}

// kill ends a node at once.
func (p *processes) kill(i int) {
	testkit.Must(p.t, p.nodes[i].command.Process.Kill())
	_ = p.nodes[i].command.Wait() // returns that it was killed
	_ = p.nodes[i].input.Close()
	p.nodes[i] = nil
}

// drain ends a node in order. It fails the test if the node has lost a request, or has left a goroutine.
func (p *processes) drain(i int) {
	if p.nodes[i] == nil {
		return
	}
	_ = p.nodes[i].input.Close()
	if err := p.nodes[i].command.Wait(); err != nil {
		p.t.Errorf("%s did not drain: %v", nodeName(i), err)
	}
	p.nodes[i] = nil
}

func (p *processes) freeze(i int) { p.signal(i, syscall.SIGSTOP) }
func (p *processes) thaw(i int)   { p.signal(i, syscall.SIGCONT) }

func (p *processes) signal(i int, s os.Signal) {
	testkit.Must(p.t, p.nodes[i].command.Process.Signal(s))
}

// takeStarts moves what the nodes have recorded into a ledger. No function may run.
func (p *processes) takeStarts(l *ledger) {
	for i, path := range p.ledgers {
		text, err := os.ReadFile(path)
		testkit.Must(p.t, err)
		testkit.Must(p.t, os.Truncate(path, 0))
		for line := range strings.Lines(string(text)) {
			key, node, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
			if !ok || node != nodeName(i) {
				p.t.Fatalf("%s has recorded %q", nodeName(i), line)
			}
			l.begin(key, node)()
		}
	}
}

// url returns the URLs of some nodes, as a client takes them.
func (p *processes) url(nodes ...int) string {
	urls := make([]string, len(nodes))
	for i, n := range nodes {
		urls[i] = nodeURL(p.ports[n])
	}
	return strings.Join(urls, ",")
}

package memorytest_test

import (
	"bufio"
	"flag"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/poison"
	"github.com/mpreg/mpreg/internal/testkit"
)

// maxResidentMB returns the limit on each process's peak resident memory. The default upload is larger than
// that, except with the race detector, whose shadow memory multiplies a process's size.
func maxResidentMB() float64 {
	if poison.Enabled { // as it is with the race detector
		return 500
	}
	return 100
}

var uploadMiB = flag.Int("upload.mib", 128, "size of the upload in MiB")

// A process is a running copy of the test binary.
type process struct {
	*exec.Cmd
	t      *testing.T
	name   string
	input  io.Writer
	output *bufio.Scanner
}

func start(t *testing.T, name, role string, args ...string) *process {
	t.Helper()
	return startCommand(t, name, role, exec.CommandContext(t.Context(), os.Args[0], args...))
}

func startCommand(t *testing.T, name, role string, cmd *exec.Cmd) *process {
	t.Helper()
	cmd.Env, cmd.Stderr = append(os.Environ(), roleVariable+"="+role), t.Output()
	input, err := cmd.StdinPipe()
	testkit.Must(t, err)
	output, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // after a failure, the test's context has killed it
	return &process{cmd, t, name, input, bufio.NewScanner(output)}
}

// line returns the next line that the process reports.
func (p *process) line() string {
	p.t.Helper()
	if !p.output.Scan() {
		p.t.Fatalf("the %s ended early: %v", p.name, p.Wait())
	}
	return p.output.Text()
}

// drain starts to drain the node at url, and waits until it reports that.
func (p *process) drain(url string) {
	p.t.Helper()
	testkit.Must(p.t, p.Process.Signal(syscall.SIGTERM))
	request, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, "http"+strings.TrimPrefix(url, "ws")+"/readyz", nil)
	testkit.Must(p.t, err)
	testkit.Eventually(p.t, "the "+p.name+" drains", func() bool {
		response, err := http.DefaultClient.Do(request)
		testkit.Must(p.t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return err == nil && strings.Contains(string(text), "draining")
	})
}

func TestUploadThroughDrainingRelay(t *testing.T) {
	for protocol := range uploaders {
		t.Run(protocol, func(t *testing.T) {
			executor := start(t, "executing node", "node")
			executorURL := executor.line()
			relay := start(t, "relay", "node", executorURL)
			relayURL := relay.line()
			caller := start(t, "caller", protocol, relayURL, strconv.Itoa(*uploadMiB))
			caller.line() // the function is reading

			executor.drain(executorURL)
			relay.drain(relayURL)
			_, err := io.WriteString(caller.input, "continue\n")
			testkit.Must(t, err)
			if received, sent := caller.line(), caller.line(); received != sent {
				t.Errorf("the function received %s, and the caller sent %s", received, sent)
			}

			for _, p := range []*process{caller, relay, executor} {
				kib, err := strconv.Atoi(p.line())
				testkit.Must(t, err)
				testkit.Must(t, p.Wait())
				mb := float64(kib) * 1024 / 1e6
				t.Logf("%s: %.1f MB", p.name, mb)
				if mb >= maxResidentMB() {
					t.Errorf("the %s's peak resident memory is not under %v MB", p.name, maxResidentMB())
				}
			}
		})
	}
}

package conformance_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// cliDir holds the CLI, and is its working and home directory. TestMain creates it.
var cliDir string

// buildCLI builds without the race detector, which would slow down the start of every process.
var buildCLI = sync.OnceValue(func() error {
	build := exec.Command("go", "build", "-race=false", "-buildvcs=false", "-ldflags=-s", "-o", cliDir, "../../cmd/mpreg")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("building the CLI: %w\n%s", err, out)
	}
	return nil
})

// A cliCaller starts one process per request.
type cliCaller struct{ env []string }

func connectCLI(t *testing.T, e endpoint) sendFunc {
	testkit.Must(t, buildCLI())
	return cliCaller{[]string{
		"HOME=" + cliDir,
		"MPREG_URL=" + strings.Join(e.urls, ","),
		"MPREG_TOKEN=" + e.token,
		"MPREG_CA=" + e.caFile,
		"MPREG_TLS_CERT=" + e.cert,
		"MPREG_TLS_KEY=" + e.key,
	}}.send
}

// maxCommandLine is the size above which arguments go to "mpreg run" on standard input.
const maxCommandLine = 16 << 10

func (c cliCaller) send(ctx context.Context, r request) response {
	cmd, plain := r.plainCall()
	graph := encode(r.graph())
	plain = (plain || r.plainFanOut()) && len(graph) <= maxCommandLine
	args := []string{"run", "-"}
	if plain {
		args = callArguments(cmd, r)
	} else if r.mayBePartial() {
		args = append(args, "--envelope")
	}
	if r.key != "" {
		args = append(args, "--key="+r.key)
	}
	process := exec.CommandContext(ctx, filepath.Join(cliDir, "mpreg"), append(args, "--output=json", "--timeout="+r.timeout.String())...)
	// Windows cannot send an interrupt to another process. There the command is killed, which must cancel its call too.
	interrupts := runtime.GOOS != "windows"
	if interrupts {
		process.Cancel = func() error { return process.Process.Signal(os.Interrupt) }
	}
	process.WaitDelay = testkit.Patience
	var stderr bytes.Buffer
	process.Dir, process.Env, process.Stdin, process.Stderr = cliDir, c.env, bytes.NewReader(graph), &stderr
	if r.input != nil {
		if err := feedProcess(process, r.input); err != nil {
			return disconnected(ctx, err)
		}
	}
	output, err := runProcess(process, r)
	switch {
	case err != nil && ctx.Err() != nil && !interrupts:
		return disconnected(ctx, err)
	case err != nil:
		return parseError(stderr.Bytes())
	case plain:
		return resultOf(cmd, output)
	case r.mayBePartial():
		return parseEnvelope(output)
	}
	return parseResults(output)
}

func callArguments(cmd command, r request) []string {
	args := []string{"call", cmd.Fun}
	for _, arg := range cmd.Args {
		args = append(args, string(arg))
	}
	for key, arg := range cmd.Kwargs {
		args = append(args, "--kw="+key+"="+string(arg))
	}
	for name, value := range r.headers {
		args = append(args, "--header="+name+"="+value)
	}
	for _, shard := range cmd.AtEach {
		args = append(args, "--each="+shard)
	}
	if cmd.RequireShards > 0 {
		args = append(args, "--require-shards="+strconv.Itoa(cmd.RequireShards))
	}
	if r.onItem != nil {
		args = append(args, "--stream")
	}
	if r.input != nil {
		args = append(args, "--items=-")
	}
	return args
}

// runProcess returns the output of a process, or passes each line to r.onItem if that is set.
func runProcess(process *exec.Cmd, r request) ([]byte, error) {
	if r.onItem == nil {
		return process.Output()
	}
	stdout, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := process.Start(); err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, math.MaxInt)
	for lines.Scan() {
		r.onItem(bytes.Clone(lines.Bytes()))
	}
	return nil, process.Wait()
}

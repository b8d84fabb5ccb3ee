// Embed prints what a small server or client costs with mpreg, with grpc-go and with net/http alone: the size of
// the program, and the memory that its packages allocate before main. Run it in the module bench.
package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
)

// A sample is a program in this directory, with its build tags.
type sample struct{ name, dir, tags string }

var samples = []sample{
	{name: "net/http server", dir: "nethttp"},
	{name: "grpc-go server", dir: "grpc"},
	{name: "mpreg server", dir: "mpreg"},
	{name: "mpreg server with `-tags validator_novalidatefn`", dir: "mpreg", tags: "validator_novalidatefn"},
	{name: "grpc-go client", dir: "grpcclient"},
	{name: "mpreg client", dir: "mpregclient"},
}

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "embed-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	program := filepath.Join(dir, "server.exe") // Windows needs the extension

	fmt.Println("| Program | Size | Stripped | Allocated before `main` |")
	fmt.Println("|---|--:|--:|--:|")
	for _, s := range samples {
		size, err := s.build(ctx, program, "")
		if err != nil {
			return err
		}
		stripped, err := s.build(ctx, program, "-s")
		if err != nil {
			return err
		}
		allocated, err := initBytes(ctx, program)
		if err != nil {
			return err
		}
		fmt.Printf("| %s | %.1f MB | %.1f MB | %d kB |\n", s.name, float64(size)/1e6, float64(stripped)/1e6, allocated/1000)
	}
	return nil
}

// build writes the program to a file and returns its size.
func (s sample) build(ctx context.Context, program, ldflags string) (int64, error) {
	const parent = "github.com/mpreg/mpreg/bench/embed/"
	cmd := exec.CommandContext(ctx, "go", "build", "-tags="+s.tags, "-ldflags="+ldflags, "-o", program, parent+s.dir) //nolint:gosec // it runs go build and the programs that it built
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	info, err := os.Stat(program)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// initLine matches what GODEBUG=inittrace=1 prints for a package.
var initLine = regexp.MustCompile(`(?m)^init .* (\d+) bytes, \d+ allocs$`)

// initBytes returns the memory that a program allocates while its packages are initialized.
func initBytes(ctx context.Context, program string) (total int, err error) {
	cmd := exec.CommandContext(ctx, program)
	cmd.Env = append(cmd.Environ(), "GODEBUG=inittrace=1", "MPREG_PORT=-1") // an invalid port ends each program at once
	out, err := cmd.CombinedOutput()
	lines := initLine.FindAllSubmatch(out, -1)
	if lines == nil {
		return 0, fmt.Errorf("%v printed no trace: %w\n%s", cmd, err, out)
	}
	for _, line := range lines {
		n, err := strconv.Atoi(string(line[1]))
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}

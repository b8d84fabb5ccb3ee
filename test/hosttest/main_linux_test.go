package hosttest_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestMain is also the main function of the small programs that the tests start
// on the hosts. For example, a relay has to be a process in its gateway.
func TestMain(m *testing.M) {
	if role := os.Getenv(roleVariable); role != "" {
		fmt.Fprintln(os.Stderr, play(role, os.Args[1], os.Stdin, os.Stdout))
		os.Exit(1)
	}
	testkit.Main(m, goleak.Cleanup(func(status int) {
		if directory, err := binaries(); err == nil {
			os.RemoveAll(directory)
		}
		os.Exit(status)
	}))
}

// binaries returns the directory for the programs that the tests build.
var binaries = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "mpreg-hosttest-") })

// mpregBinary builds the command line, once for all tests. It is built without
// the race detector, even if the tests have it: the tests only look at what the
// nodes report, and many nodes have to share two cores.
var mpregBinary = sync.OnceValues(func() (string, error) {
	directory, err := binaries()
	if err != nil {
		return "", err
	}
	binary := filepath.Join(directory, "mpreg")
	// No version control stamp: git may refuse to read this clone.
	build := exec.Command("go", "build", "-race=false", "-buildvcs=false", "-ldflags=-s", "-o", binary, "github.com/mpreg/mpreg/cmd/mpreg")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return binary, nil
})

package doctest_test

import (
	"os"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestService follows the README of examples/service.
func TestService(t *testing.T) {
	d := onFreePorts(t, read(t, "examples/service/README.md"), "wss")
	dir := besideClone(t) + "/example-service/"
	testkit.Must(t, os.Mkdir(dir, 0o700))
	testkit.Must(t, os.Symlink(build(t, "./cmd/mpreg"), dir+"mpreg"))
	testkit.Must(t, os.Symlink(build(t, "./examples/service"), dir+"service"))
	t.Chdir(dir)
	steps := d.section(t, "Run").blocks("sh")
	if len(steps) != 2 {
		t.Fatalf("want one block of settings and one of nodes, got %q", steps)
	}
	run(t, "sh", "-ec", steps[0])
	terminals(t, steps[1], syscall.SIGTERM)
	session(t, d)
}

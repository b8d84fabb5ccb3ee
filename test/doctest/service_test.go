package doctest_test

import (
	"syscall"
	"testing"
)

// TestService follows the README of examples/service.
func TestService(t *testing.T) {
	d := onFreePorts(t, read(t, "examples/service/README.md"), "wss")
	shop := besideClone(t) + "/shop/"
	run(t, "go", "build", "-C", root, "-buildvcs=false", "-o", shop, "./cmd/mpreg", "./examples/service")
	t.Chdir(shop)
	steps := d.section(t, "Run").blocks("sh")
	if len(steps) != 2 {
		t.Fatalf("want one block of settings and one of nodes, got %q", steps)
	}
	run(t, "sh", "-ec", steps[0])
	terminals(t, steps[1], syscall.SIGTERM)
	session(t, d)
}

package main

import (
	"net"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestDoctorFrozenNode: the kernel accepts connections for a process that does not run.
func TestDoctorFrozenNode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	for _, scheme := range []string{"ws://", "wss://"} {
		_, all := examine(t, exitNotExecuted, "--url", scheme+listener.Addr().String(), "--timeout", "1s")
		if last := all[0].Steps[len(all[0].Steps)-1]; !strings.Contains(last.Found, "nothing responded") || !strings.Contains(last.Do, "stopped or overloaded") {
			t.Errorf("%s: got %+v, want the text %q and the text %q", scheme, last, "nothing responded", "stopped or overloaded")
		}
	}
}

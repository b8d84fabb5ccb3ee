package process_test

import (
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestOwnGroup checks the flag that disables Ctrl-C. Sending one would also interrupt the go command in this console.
func TestOwnGroup(t *testing.T) {
	cmd := command("cooperative")
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_UNICODE_ENVIRONMENT}
	p := start(t, cmd, testkit.Quiet)
	p.Stop(t.Context())
	testkit.Must(t, p.Wait())
	const want = syscall.CREATE_UNICODE_ENVIRONMENT | syscall.CREATE_NEW_PROCESS_GROUP
	if got := cmd.SysProcAttr.CreationFlags; got != want {
		t.Errorf("got the flags %#x, want %#x", got, want)
	}
}

package sockerr_test

import (
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/sockerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestClassification(t *testing.T) {
	listener, _ := testkit.Listen(t)
	defer listener.Close()
	_, inUse := new(net.ListenConfig).Listen(t.Context(), "tcp", listener.Addr().String())
	_, refused := sockerr.FailFastDialer().DialContext(t.Context(), "tcp", "127.0.0.1:"+testkit.FreePort(t))

	type classes struct{ refused, inUse, invalid bool }
	for name, test := range map[string]struct {
		err  error
		want classes
	}{
		"closed port":       {refused, classes{refused: true}},
		"simulated refusal": {fmt.Errorf("dial: %w", syscall.ECONNREFUSED), classes{refused: true}},
		"taken port":        {inUse, classes{inUse: true}},
		"invalid address":   {syscall.EINVAL, classes{invalid: true}},
		"timeout":           {os.ErrDeadlineExceeded, classes{}},
		"no error":          {nil, classes{}},
	} {
		got := classes{sockerr.IsRefused(test.err), sockerr.IsAddressInUse(test.err), sockerr.IsInvalidAddress(test.err)}
		if got != test.want {
			t.Errorf("%s (%v): got %+v, want %+v", name, test.err, got, test.want)
		}
	}
}

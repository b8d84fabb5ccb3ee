package testkit

import (
	"context"
	"net"
	"os"
	"os/exec"
	"sync"
	"testing"
)

// TestFreePortWhileProcessesStart binds free ports while children, between fork and exec, hold copies of all sockets.
func TestFreePortWhileProcessesStart(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var starters sync.WaitGroup
	defer starters.Wait()
	defer stop()
	for range 4 {
		starters.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, os.Args[0], "-test.list=^$").Run()
			}
		})
	}
	for range 100 {
		port := FreePort(t)
		for range 2 {
			l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:"+port)
			Must(t, err)
			Must(t, l.Close())
			AwaitClosed(t, port)
		}
	}
}

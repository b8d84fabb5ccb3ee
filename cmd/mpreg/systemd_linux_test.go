package main

import (
	"errors"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestServeNotifiesSystemd(t *testing.T) {
	name := "@mpreg-test-" + strconv.Itoa(os.Getpid()) // abstract, because TMPDIR may be too long for a socket
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
	must(t, err)
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", name)
	receive := func(wait time.Duration) (string, error) {
		message := make([]byte, 100)
		must(t, systemd.SetReadDeadline(time.Now().Add(wait)))
		n, err := systemd.Read(message)
		return string(message[:max(n, 0)]), err
	}

	_, port := testkit.Listen(t)
	if got := execute(t.Context(), "", "serve", "--port", port); got.status == exitOK {
		t.Fatalf("a node has started on a port that is in use: %+v", got)
	}
	if got, err := receive(10 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a node that could not start has sent %q, %v", got, err)
	}
	_, stop := serve(t, "--port", "0")
	if got, err := receive(testkit.Patience); got != "READY=1" {
		t.Errorf("got %q, %v, want READY=1", got, err)
	}
	stop()

	t.Setenv("NOTIFY_SOCKET", name+"-missing")
	url, stop := serve(t, "--port", "0")
	expect(t, exitOK, "hello", "call", "echo", "hello", "--url", url)
	stop("cannot tell systemd")
}

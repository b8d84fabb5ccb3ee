package main

import (
	"context"
	"io"
	"net"
	"os"
	"time"
)

// notifySystemd reports that the node has started, as sd_notify(3) does. It does nothing unless a unit with Type=notify
// has started this process.
func notifySystemd(ctx context.Context) error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetWriteDeadline(time.Now().Add(5 * time.Second)) // a full socket must not hold up the shutdown
	_, err = io.WriteString(conn, "READY=1")
	return err
}

//go:build !windows

package sockerr

import "net"

// FailFastDialer returns a dialer that reports a refused connection promptly. Except on Windows, every dialer does.
func FailFastDialer() *net.Dialer { return new(net.Dialer) }

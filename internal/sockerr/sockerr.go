// Package sockerr classifies socket errors alike on every system.
//
// On Windows, constants such as [syscall.ECONNREFUSED] exist, but sockets never return them: Winsock has its own error
// numbers. Simulated networks and custom dialers do return them, so the functions here accept both.
package sockerr

import (
	"errors"
	"os"
	"runtime"
	"syscall"
)

// Winsock's error numbers, most of which package syscall does not name.
const (
	wsaEINVAL       syscall.Errno = 10022
	wsaEADDRINUSE   syscall.Errno = 10048
	wsaECONNREFUSED syscall.Errno = 10061
)

// IsRefused reports whether a dial reached its host, but nothing listens on the port.
func IsRefused(err error) bool { return is(err, syscall.ECONNREFUSED, wsaECONNREFUSED) }

// IsAddressInUse reports whether listening failed because another socket has the address.
func IsAddressInUse(err error) bool { return is(err, syscall.EADDRINUSE, wsaEADDRINUSE) }

// IsInvalidAddress reports whether the system rejected a dial's address, such as a link-local one without its zone.
func IsInvalidAddress(err error) bool { return is(err, syscall.EINVAL, wsaEINVAL) }

// Reason returns the text of a dial's underlying error, without the name of the system call. A refusal has the same
// text on every system, so that users can find it in the manual.
func Reason(err error) string {
	call, ok := errors.AsType[*os.SyscallError](err)
	if !ok || call.Syscall != "connect" && call.Syscall != "connectex" {
		return err.Error()
	}
	if IsRefused(call) {
		return "connection refused"
	}
	return call.Err.Error()
}

func is(err error, posix, winsock syscall.Errno) bool {
	if runtime.GOOS == "windows" && errors.Is(err, winsock) {
		return true
	}
	return errors.Is(err, posix)
}

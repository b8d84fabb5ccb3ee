// Package atomicfile replaces files that other programs may be reading.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"
)

// Write writes a file in one step, so that no program reads a part of it, and a full disk loses nothing.
func Write(name string, data []byte, mode fs.FileMode) error {
	next, err := os.CreateTemp(filepath.Dir(name), ".mpreg-*")
	if err != nil {
		return err
	}
	_, err = next.Write(data)
	if err == nil && mode != Private { // which it has already; some file systems cannot change modes
		err = next.Chmod(mode)
	}
	err = errors.Join(err, next.Sync(), next.Close())
	if err == nil {
		err = Rename(next.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(next.Name()))
	}
	return nil
}

// The modes of a file that only its owner can read, and of one that everyone can.
const (
	Private fs.FileMode = 0o600
	Public  fs.FileMode = 0o644
)

// Rename is [os.Rename] with retries for Windows, where it fails while another program has either file open. A node
// that reloads its certificate does so for a moment, as does a virus scanner.
func Rename(from, to string) error {
	const (
		timeout          = 2 * time.Second
		retryDelay       = 20 * time.Millisecond
		sharingViolation = syscall.Errno(32)
	)
	deadline := time.Now().Add(timeout)
	for {
		err := os.Rename(from, to)
		mayBeOpen := errors.Is(err, fs.ErrPermission) || errors.Is(err, sharingViolation)
		if runtime.GOOS != "windows" || !mayBeOpen || time.Now().After(deadline) {
			return err
		}
		time.Sleep(retryDelay) //nolint:forbidigo // Windows has no event for the closing of a file
	}
}

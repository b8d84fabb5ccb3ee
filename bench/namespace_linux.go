package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// namespace is a network namespace whose only way out is a TUN device. It has no name, so the kernel
// removes it with its last process and file, even after a crash.
type namespace struct {
	handle *os.File
	device *os.File // reads the packets that the namespace sends, and writes those that it receives
}

const deviceName = "bench"

// newNamespace returns a namespace with the address ip, in which peer is behind the device.
func newNamespace(ip, peer string, mtu int) (*namespace, error) {
	n := new(namespace)
	err := onOwnThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("creating a network namespace: %w", err)
		}
		n.handle, err = os.Open("/proc/thread-self/ns/net")
		if err != nil {
			return err
		}
		n.device, err = openTUN()
		if err != nil {
			return closedBecause(fmt.Errorf("creating a TUN device: %w", err), n.handle)
		}
		if err := configureNamespace(ip, peer, mtu); err != nil {
			return closedBecause(err, n)
		}
		return nil
	})
	return n, err
}

// start starts a process in the namespace.
func (n *namespace) start(cmd *exec.Cmd) error {
	return onOwnThread(func() error {
		if err := unix.Setns(int(n.handle.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("entering a network namespace: %w", err)
		}
		return cmd.Start()
	})
}

// Close releases the namespace, and interrupts reads of its device.
func (n *namespace) Close() error { return errors.Join(n.device.Close(), n.handle.Close()) }

// onOwnThread runs f on a thread that runs nothing afterwards, so that f may change its namespace.
func onOwnThread(f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			// The main thread cannot exit, and would keep the namespace alive.
			defer runtime.UnlockOSThread()
			result <- onOwnThread(f)
			return
		}
		result <- f()
	}()
	return <-result
}

// openTUN creates the device in the calling thread's namespace.
func openTUN() (*os.File, error) {
	const path = "/dev/net/tun"
	request, err := unix.NewIfreq(deviceName)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	// Go can poll the file only after the ioctl, which rules out os.OpenFile.
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), path), nil
}

// configureNamespace sets up the calling thread's namespace. The route selects CUBIC, Linux's default,
// so that results do not depend on the machine's choice.
func configureNamespace(ip, peer string, mtu int) error {
	cmd := exec.Command("ip", "-batch", "-") //nolint:noctx // it waits for nothing
	cmd.Stdin = strings.NewReader(fmt.Sprintf(`link set lo up
		link set %[1]s mtu %[2]d txqueuelen %[3]d up
		address add %[4]s/32 dev %[1]s
		route add %[5]s/32 dev %[1]s congctl cubic
`, deviceName, mtu, maxPackets, ip, peer))
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("running ip: %w: %q", err, output)
	}
	// A connection is idle only because the other contender has its turn.
	return os.WriteFile("/proc/sys/net/ipv4/tcp_slow_start_after_idle", []byte("0"), 0)
}

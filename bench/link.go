package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// link describes an emulated network between two hosts. Both directions are alike and independent.
// The zero link is loopback.
type link struct {
	roundTrip time.Duration
	megabits  int // per second
}

// linkQueue is the longest that a packet waits for a link's bandwidth. A packet that would wait longer
// is dropped, which is how TCP learns the limit.
const linkQueue = 100 * time.Millisecond

func (l link) String() string { return fmt.Sprintf("%d ms", l.roundTrip.Milliseconds()) }

func (l link) bytesPerSecond() int { return l.megabits * (1e6 / 8) }

// mtu returns the size of a full packet. Fast links have jumbo frames, because the emulator takes its
// CPU time from the contenders.
func (l link) mtu() int {
	if l.megabits > 100 {
		return 9000
	}
	return 1500
}

// bottleneck computes the timing of packets in one direction of a link.
type bottleneck struct {
	link
	busyUntil time.Time // when the last admitted packet has been transmitted
}

// admit returns when a packet that is sent now arrives, or false if it is dropped.
func (b *bottleneck) admit(now time.Time, bytes int) (arrival time.Time, ok bool) {
	wait := max(b.busyUntil.Sub(now), 0)
	if wait > linkQueue {
		return time.Time{}, false
	}
	transmission := time.Duration(bytes) * time.Second / time.Duration(b.bytesPerSecond())
	b.busyUntil = now.Add(wait + transmission)
	return b.busyUntil.Add(b.roundTrip / 2), true
}

// host is where a process runs.
type host struct {
	ip    string
	start func(*exec.Cmd) error
}

var localhost = host{"127.0.0.1", (*exec.Cmd).Start}

// hostVariable holds the IP address of a child process's host.
const hostVariable = "BENCH_HOST"

// hostIP returns the address on which this process's servers listen.
func hostIP() string { return cmp.Or(os.Getenv(hostVariable), localhost.ip) }

// network is a running link. Close it after the processes on its hosts have ended.
type network struct {
	io.Closer
	near, far host
}

func (l link) open() (network, error) {
	if l == (link{}) {
		return network{closers{}, localhost, localhost}, nil
	}
	return emulate(l)
}

// canEmulate returns the reason why this process cannot emulate links, if there is one.
func canEmulate() error {
	n, err := emulate(lan)
	if err != nil {
		return fmt.Errorf("an emulated link needs Linux, root, /dev/net/tun and the ip command: %w", err)
	}
	return n.Close()
}

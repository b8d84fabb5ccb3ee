package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// emulate creates two network namespaces, and carries IP packets between them. The kernel's TCP runs
// at both ends, so its windows, buffers and congestion control all apply.
func emulate(l link) (network, error) {
	const nearIP, farIP = "198.18.0.1", "198.18.0.2" // reserved for benchmarks by RFC 2544
	near, err := newNamespace(nearIP, farIP, l.mtu())
	if err != nil {
		return network{}, err
	}
	far, err := newNamespace(farIP, nearIP, l.mtu())
	if err != nil {
		return network{}, closedBecause(err, near)
	}
	var running sync.WaitGroup
	for _, ends := range [][2]*namespace{{near, far}, {far, near}} {
		inFlight := make(chan packet, maxPackets)
		running.Go(func() { transmit(l, ends[0].device, inFlight) })
		running.Go(func() { deliver(inFlight, ends[1].device) })
	}
	stop := closing(func() error {
		defer running.Wait()
		return errors.Join(near.Close(), far.Close())
	})
	return network{stop, host{nearIP, near.start}, host{farIP, far.start}}, nil
}

// maxPackets bounds the packets in flight in one direction. More are dropped.
const maxPackets = 20_000

type packet struct {
	data    []byte
	arrival time.Time
}

// transmit reads a host's outgoing packets until its device is closed.
func transmit(l link, device *os.File, inFlight chan<- packet) {
	defer close(inFlight)
	b := bottleneck{link: l}
	buffer := make([]byte, l.mtu())
	for {
		n, err := device.Read(buffer)
		if err != nil {
			if !errors.Is(err, os.ErrClosed) {
				fmt.Fprintln(os.Stderr, "bench: emulated link failed:", err)
			}
			return
		}
		arrival, ok := b.admit(time.Now(), n)
		if !ok {
			continue
		}
		select {
		case inFlight <- packet{bytes.Clone(buffer[:n]), arrival}:
		default:
		}
	}
}

// deliver passes each packet to a host at its arrival time.
func deliver(inFlight <-chan packet, device *os.File) {
	for p := range inFlight {
		sleepUntil(p.arrival)
		_, _ = device.Write(p.data) // a failure is a lost packet
	}
}

// sleepUntil blocks in the kernel, because Go's timers can be a millisecond late.
func sleepUntil(t time.Time) {
	for d := time.Until(t); d > 0; d = time.Until(t) {
		duration := unix.NsecToTimespec(d.Nanoseconds())
		_ = unix.Nanosleep(&duration, nil) // the loop resumes after a signal
	}
}

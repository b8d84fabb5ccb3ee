package main

import (
	"flag"
	"fmt"
	"strings"
	"time"
)

// A workload describes a host and the traffic to it. parseWorkload explains the fields.
type workload struct {
	line, name string

	kind                                string
	limit, cache, soft, garbage, buffer int

	traffic                                     string
	n, rate, clients, size, items, upload, warm int
	delay, gap, read, stall, timeout            time.Duration
	json                                        bool
}

// parseWorkload reads a line of workloads.txt: a name, and then flags.
func parseWorkload(line string) (*workload, error) {
	name, arguments, _ := strings.Cut(strings.TrimSpace(line), " ")
	w := &workload{line: line, name: name}
	f := flag.NewFlagSet(name, flag.ContinueOnError)
	f.IntVar(&w.limit, "limit", 512, "the limit in MiB")
	f.IntVar(&w.cache, "cache", 0, "the host's own data, as a percentage of the limit")
	f.StringVar(&w.kind, "kind", "bytes", "that data: bytes, objects, untouched, mmap, or file (from $MEMLOAD_FILE)")
	f.IntVar(&w.soft, "soft", 85, "GOMEMLIMIT as a percentage of the limit, or 0 for none")
	f.IntVar(&w.garbage, "garbage", 0, "the host's own garbage, in MiB per second")
	f.IntVar(&w.buffer, "buffer", 0, "the node's SendBufferBytes, which also fixes its receive buffers")
	f.StringVar(&w.traffic, "traffic", "call", "call or stream")
	f.IntVar(&w.n, "n", 100, "the number of calls")
	f.IntVar(&w.rate, "rate", 0, "calls per second, or 0 for all at once")
	f.IntVar(&w.clients, "clients", 10, "the number of connections")
	f.IntVar(&w.warm, "warm", 0, "calls that are made first, and not counted")
	f.IntVar(&w.size, "size", 10, "the bytes of a result or item")
	f.IntVar(&w.items, "items", 1, "the items of a stream")
	f.IntVar(&w.upload, "upload", 0, "the bytes of an argument")
	f.DurationVar(&w.delay, "delay", 0, "the function's wait before its result or first item")
	f.DurationVar(&w.gap, "gap", 0, "the function's wait after each item")
	f.DurationVar(&w.read, "read", 0, "the caller's wait after each item")
	f.DurationVar(&w.stall, "stall", 0, "how long the callers do not read their connections")
	f.DurationVar(&w.timeout, "timeout", 30*time.Second, "the timeout of a call")
	f.BoolVar(&w.json, "json", false, "use the JSON codec")
	if err := f.Parse(strings.Fields(arguments)); err != nil {
		return nil, fmt.Errorf("workload %s: %w", name, err)
	}
	return w, nil
}

// isBurst reports whether the workload exceeds the memory, so that a node may reject a part of it.
func (w *workload) isBurst() bool { return strings.Contains(w.name, "burst") }

// bytes returns a percentage of the limit.
func (w *workload) bytes(percent int) int { return w.limit << 20 / 100 * percent }

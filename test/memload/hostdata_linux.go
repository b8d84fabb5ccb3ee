package main

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

const pageSize = 4 << 10

// garbage keeps the compiler from removing allocations.
var garbage atomic.Value

type entry struct {
	next *entry
	_    [56]byte
}

const entrySize = 64

// touch makes the pages of b resident.
func touch(b []byte) []byte {
	for i := 0; i < len(b); i += pageSize {
		b[i] = 1
	}
	return b
}

// hostData returns size bytes of the host's own data.
func hostData(kind string, size int) (any, error) {
	switch kind {
	case "bytes": // cheap to collect, as in an arena cache
		var chunks [][]byte
		for range size >> 20 {
			chunks = append(chunks, touch(make([]byte, 1<<20)))
		}
		return chunks, nil
	case "objects": // small objects with pointers, as in a map of structs
		buckets := make([]*entry, 4093)
		for i := range size / entrySize {
			buckets[i%len(buckets)] = &entry{next: buckets[i%len(buckets)]}
		}
		return buckets, nil
	case "untouched": // a ballast, or a preallocated cache that is still empty
		return make([]byte, size), nil
	case "mmap": // outside the Go heap, as in a C library
		data, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
		return touch(data), err
	case "file":
		return fillPageCache(os.Getenv("MEMLOAD_FILE"), size)
	}
	return nil, fmt.Errorf("unknown kind %q", kind)
}

// fillPageCache maps a file and reads it. It returns a checksum.
func fillPageCache(name string, size int) (sum int, _ error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	data, err := syscall.Mmap(int(f.Fd()), 0, size, syscall.PROT_READ, syscall.MAP_SHARED)
	for i := 0; i < len(data); i += pageSize {
		sum += int(data[i])
	}
	return sum, err
}

// makeGarbage allocates so many MiB per second, until ctx is done. It does not catch up after a stall.
func makeGarbage(ctx context.Context, mib int) {
	const ticksPerSecond, pieceSize = 100, 16 << 10
	for ticks := time.Tick(time.Second / ticksPerSecond); ctx.Err() == nil; <-ticks {
		for range mib << 20 / pieceSize / ticksPerSecond {
			garbage.Store(touch(make([]byte, pieceSize)))
		}
	}
}

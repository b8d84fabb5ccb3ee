package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// The operations of a service besides echoOperation.
const (
	floatsOperation = "floats" // Size is their number
	mixedOperation  = "mixed sizes"
	missOperation   = "cache misses"
)

var defaultsSection = versus("defaults",
	"Echo of a struct, with no options on either side. mpreg's codec is JSON, and grpc-go's protobuf:",
	[]match{
		withDefaults("10 kB of bytes", echoOperation, 10_000, manyCallers),
		withDefaults("1 MB of bytes", echoOperation, 1_000_000, 4),
		withDefaults("8 MB of bytes", echoOperation, 8_000_000, 4),
		withDefaults("1,536 floats", floatsOperation, 1536, manyCallers),
		withDefaults("90% 100 B, 9% 10 kB, 1% 1 MiB", mixedOperation, 0, manyCallers),
		withDefaults("one call in 50 waits 1 ms", missOperation, echoBytes, manyCallers),
	})

func withDefaults(name, operation string, size, callers int) match {
	return unaryCalls(name, mpregJSONService, callers).against(grpcDefaultService).with(func(t *task) {
		t.Operation = operation
		t.Size = size
	})
}

// vector is a struct like an embedding.
type vector struct{ Values []float32 }

// awaitMiss waits as a cache does after a miss, if call n is one.
func awaitMiss(n int) {
	if n%50 == 0 {
		time.Sleep(blockTime) //nolint:forbidigo // it stands for a blocking call
	}
}

func serviceOperations(s service) map[string]sized {
	floats := payload[[]float32]{"floats", newFloats, slices.Equal[[]float32]}
	return map[string]sized{
		echoOperation:   func(size int) operation { return echoed(size, s.echo) },
		missOperation:   func(size int) operation { return echoed(size, s.lookUp) },
		floatsOperation: func(size int) operation { return floats.operation(size, s.echoFloats) },
		mixedOperation:  func(int) operation { return mixedSizes(s) },
	}
}

// mixedSizes returns an operation that goes through the sizes in turn, so that every sample has the same mixture.
func mixedSizes(s service) operation {
	small, medium, large := echoed(echoBytes, s.echo), echoed(10_000, s.echo), sharedLarge(s)
	n := rand.IntN(100)
	return func(ctx context.Context) error {
		switch n++; {
		case n%100 == 0:
			return large(ctx)
		case n%10 == 0:
			return medium(ctx)
		}
		return small(ctx)
	}
}

var largeMessage = sync.OnceValue(func() Message { return newMessage(1 << 20) })

// sharedLarge returns an echo of 1 MiB. All callers send the same memory, which would otherwise hide the library's garbage.
func sharedLarge(s service) operation {
	m := largeMessage()
	return func(ctx context.Context) error {
		got, err := s.echo(ctx, m)
		return arrived(len(got.Data), len(m.Data), err)
	}
}

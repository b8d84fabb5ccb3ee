package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
)

// TestContenders runs the servers and the client of each contender in this
// process.
func TestContenders(t *testing.T) {
	for _, s := range sections {
		for _, c := range s.contenders {
			if c.connect == nil {
				continue
			}
			t.Run(s.name+"/"+c.name, func(t *testing.T) { testContender(t, c) })
		}
	}
}

// startContender starts a contender's servers and client in this process, until the test ends.
func startContender(t *testing.T, c contender) *connections {
	ctx := context.WithoutCancel(t.Context()) // the servers must outlive the client
	var addresses []string
	for _, start := range c.servers {
		address, running, err := start(ctx, addresses)
		if err != nil {
			t.Fatal(err)
		}
		closeAfter(t, "a server", running)
		addresses = append(addresses, address)
	}
	cl := &connections{contender: c, address: entryAddress(addresses)}
	if err := cl.grow(ctx, 1); err != nil {
		t.Fatal(err)
	}
	closeAfter(t, "the client", cl)
	return cl
}

func closeAfter(t *testing.T, name string, c io.Closer) {
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Errorf("closing %s: %v", name, err)
		}
	})
}

func testContender(t *testing.T, c contender) {
	cl := startContender(t, c)
	for name := range cl.open[0].operations {
		size, calls := 1000, 5
		if name == scenarioOperation { // size may count the commands of a graph
			size, calls = 4, 2
		}
		callers, err := cl.callers(t.Context(), task{Operation: name, Size: size, Callers: 8})
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		for _, op := range callers {
			running.Go(func() {
				for range calls {
					if err := op(t.Context()); err != nil {
						t.Errorf("%s: %v", name, err)
						return
					}
				}
			})
		}
		running.Wait()
	}
}

func TestEchoedChecks(t *testing.T) {
	boom := errors.New("boom")
	for _, row := range []struct {
		name   string
		spoil  func(*Message)
		err    error
		wanted string
	}{
		{"right", func(*Message) {}, nil, ""},
		{"number", func(m *Message) { m.N++ }, nil, "echo mismatch"},
		{"last byte", func(m *Message) { m.Data = append(slices.Clone(m.Data[:99]), 0) }, nil, "different data"},
		{"failure", func(*Message) {}, boom, "boom"},
	} {
		op := echoed(100, func(_ context.Context, m Message) (Message, error) {
			row.spoil(&m)
			return m, row.err
		})
		err := op(t.Context())
		switch {
		case row.wanted == "" && err != nil:
			t.Errorf("%s: %v", row.name, err)
		case row.wanted != "" && (err == nil || !strings.Contains(err.Error(), row.wanted)):
			t.Errorf("%s: got %v, want %q in it", row.name, err, row.wanted)
		}
	}
}

package main

import (
	"bytes"
	"runtime/pprof"
	"testing"
	"time"
)

func TestCPUCategory(t *testing.T) {
	for _, row := range []struct {
		want  string
		stack []string // from the innermost function
	}{
		{"allocation and GC", []string{"runtime.nextFreeFast", "runtime.mallocgc", "github.com/mpreg/mpreg/codec.CBOR.Append"}},
		{"socket writes", []string{"syscall.write", "internal/poll.(*FD).Write", "github.com/gorilla/websocket.(*Conn).write"}},
		{"value encoding and decoding", []string{"reflect.Value.Field", "github.com/mpreg/mpreg/codec.CBOR.Append", "github.com/mpreg/mpreg.Call"}},
		{"function invocation", []string{"runtime.memmove", "reflect.Value.call", "github.com/mpreg/mpreg/internal/gofunc.(*Func).Call"}},
		{"routing, admission, dispatch", []string{"time.Now", "github.com/mpreg/mpreg.(*Client).Call", "main.echoed.func1", "sync.(*WaitGroup).Go.func1"}},
		{"benchmark harness", []string{"bytes.Equal", "main.echoed.func1"}},
		{otherPurpose, []string{"runtime.memmove", "bufio.(*Reader).Read"}},
	} {
		if got := purposeOf(row.stack); got != row.want {
			t.Errorf("%q: got %q, want %q", row.stack, got, row.want)
		}
	}
}

// TestParseCPUProfile profiles a loop of the benchmark until a sample was taken.
func TestParseCPUProfile(t *testing.T) {
	for begun := time.Now(); ; {
		var data bytes.Buffer
		if err := pprof.StartCPUProfile(&data); err != nil {
			t.Fatal(err)
		}
		for range 100 {
			spin(1 << 20)
		}
		pprof.StopCPUProfile()
		s, err := parseCPUProfile(data.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		if s.share("benchmark harness") > 0.5 {
			return
		}
		if time.Since(begun) > time.Minute {
			t.Fatalf("the time went to %v, want most of it in the benchmark", s)
		}
	}
}

func TestCPUBreakdown(t *testing.T) {
	s := cpuBreakdown{"a": 1, "b": 2}.plus(nil).plus(cpuBreakdown{"b": 5})
	if a, b, c := s.share("a"), s.share("b"), s.share("c"); a != 0.125 || b != 0.875 || c != 0 {
		t.Errorf("shares %v, %v, %v, want 0.125, 0.875, 0", a, b, c)
	}
	if got := (cpuBreakdown)(nil).share("a"); got != 0 {
		t.Errorf("a share of nothing is %v", got)
	}
}

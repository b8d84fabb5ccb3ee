package compare_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/test/compare/simnet"
)

const ms = time.Millisecond

var hostA, hostB = []string{"a"}, []string{"b"}

// A pair is a network of the hosts a and b. The times in these tests are fake, and therefore exact.
type pair struct {
	*simnet.Network
	a, b *simnet.Host
}

func newPair(p simnet.Path) pair {
	n := simnet.New(p)
	return pair{n, n.Join("a"), n.Join("b")}
}

func (p pair) connect(t *testing.T) (atA, atB net.Conn) {
	t.Helper()
	atA, err := p.a.Dial(t.Context(), "tcp", "b:80")
	testkit.Must(t, err)
	atB, err = p.b.Accept()
	testkit.Must(t, err)
	return atA, atB
}

// transfer returns how long size bytes take to arrive, and checks that they arrive unchanged.
func transfer(t *testing.T, from, to net.Conn, size int) time.Duration {
	t.Helper()
	sent, got := make([]byte, size), make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(sent)
	start := time.Now()
	go from.Write(sent)
	if _, err := io.ReadFull(to, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes have not arrived unchanged: %v", size, err)
	}
	return time.Since(start)
}

func wantTime(t *testing.T, what string, got, want time.Duration) {
	t.Helper()
	if got != want {
		t.Errorf("%s took %v, want %v", what, got, want)
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func readError(c net.Conn) error {
	_, err := c.Read(make([]byte, 1))
	return err
}

func TestNetworkLatencyAndRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(simnet.Path{Latency: 10 * ms})
		start := time.Now()
		atA, atB := p.connect(t)
		wantTime(t, "a dial", time.Since(start), 20*ms)
		wantTime(t, "a write", transfer(t, atA, atB, 100), 10*ms)

		p.Change(hostA, hostB, func(p *simnet.Path) { p.Rate = 100_000 })
		wantTime(t, "a megabyte", transfer(t, atA, atB, 1_000_000), 10*time.Second+10*ms)
		wantTime(t, "the other direction", transfer(t, atB, atA, 100_000), 10*ms)

		secondA, secondB := p.connect(t)
		second := make(chan time.Duration)
		go func() { second <- transfer(t, secondA, secondB, 500_000) }()
		wantTime(t, "two transfers", max(transfer(t, atA, atB, 500_000), <-second), 10*time.Second+10*ms)
		if got, want := p.Bytes(), int64(2_100_100); got != want {
			t.Errorf("the network has counted %d bytes, want %d", got, want)
		}
	})
}

func TestNetworkWithJitterKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		atA, atB := newPair(simnet.Path{Jitter: time.Second}).connect(t)
		if took := transfer(t, atA, atB, 1<<20); took == 0 {
			t.Error("jitter has delayed nothing")
		}
	})
}

func TestNetworkOutage(t *testing.T) {
	for _, test := range []struct {
		name       string
		set        func(p *simnet.Path, on bool)
		open, dial time.Duration
	}{
		// Data is sent again after 0.2, 0.6, 1.4, 3 and 6.2 s, and a SYN after each second.
		{"down", func(p *simnet.Path, on bool) { p.Down = on }, 6200 * ms, 4 * time.Second},
		{"held", func(p *simnet.Path, on bool) { p.Held = on }, 3500 * ms, 3500 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(simnet.Path{})
			atA, atB := p.connect(t)
			for range 2 { // the second outage must begin without the backoff of the first
				p.Change(hostA, hostB, func(p *simnet.Path) { test.set(p, true) })
				time.AfterFunc(3500*ms, func() { p.Change(hostA, hostB, func(p *simnet.Path) { test.set(p, false) }) })
				open := make(chan time.Duration)
				go func() { open <- transfer(t, atA, atB, 100) }()
				start := time.Now()
				p.connect(t)
				wantTime(t, test.name+": a dial", time.Since(start), test.dial)
				wantTime(t, test.name+": a write", <-open, test.open)
			}
		})
	}
}

func TestNetworkDialEndsWithItsContext(t *testing.T) {
	for _, path := range []simnet.Path{{Down: true}, {Held: true}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := newPair(path).a.Dial(ctx, "tcp", "b:80")
			wantError(t, "a dial", err, context.DeadlineExceeded)
		})
	}
}

func TestNetworkStuckConnectionBlocksUntilItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(simnet.Path{})
		atA, atB := p.connect(t)
		p.Stick(hostB, hostA)
		atA.SetDeadline(time.Now().Add(time.Minute))
		n, err := atA.Write(make([]byte, 1<<20))
		wantError(t, "a write", err, os.ErrDeadlineExceeded)
		if n != 64<<10 {
			t.Errorf("%d bytes were written, want the send buffer of 64 KiB", n)
		}
		atB.SetDeadline(time.Now().Add(time.Minute))
		wantError(t, "a read", readError(atB), os.ErrDeadlineExceeded)

		atA, atB = p.connect(t)
		wantTime(t, "a write on a new connection", transfer(t, atA, atB, 100), 0)
	})
}

func TestNetworkClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		atA, atB := newPair(simnet.Path{Latency: ms}).connect(t)
		atA.Write([]byte("last"))
		atA.Close()
		wantError(t, "a read at the closed end", readError(atA), net.ErrClosed)
		if got, err := io.ReadAll(atB); string(got) != "last" || err != nil {
			t.Errorf("the peer has read %q, %v", got, err)
		}
		_, err := atB.Write(make([]byte, 1<<20))
		wantError(t, "a write to the closed end", err, syscall.ECONNRESET)
	})
}

func TestNetworkCrashAndReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(simnet.Path{})
		atA, _ := p.connect(t)
		p.Reset(hostA, hostB)
		wantError(t, "a read after a reset", readError(atA), syscall.ECONNRESET)

		atA, _ = p.connect(t)
		p.b.Crash()
		wantError(t, "a read after a crash", readError(atA), syscall.ECONNRESET)
		_, err := p.a.Dial(t.Context(), "tcp", "b:80")
		wantError(t, "a dial to the crashed host", err, syscall.ECONNREFUSED)
		_, err = p.b.Dial(t.Context(), "tcp", "a:80")
		wantError(t, "a dial from the crashed host", err, syscall.ECONNREFUSED)

		p.b = p.Join("b")
		atA, atB := p.connect(t)
		wantTime(t, "a write after a restart", transfer(t, atA, atB, 100), 0)
	})
}

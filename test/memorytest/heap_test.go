package memorytest_test

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const testLimit = 8 << 20

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // pools survive the first collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestLiveHeap(t *testing.T) {
	testkit.Large(t)
	for _, s := range scenarios(testLimit) {
		for name, connect := range transports {
			t.Run(s.name+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testLiveHeap(t, s, connect) })
			})
		}
	}
}

func testLiveHeap(t *testing.T, s scenario, connect transport) {
	t.Helper()
	hosts := testkit.NewNetwork("node")
	node, err := newNode(testLimit, mpreg.WithListener(hosts["node"]))
	testkit.Must(t, err)
	nodetest.Run(t, node)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	n := &network{url: "ws://node:1", connect: hosts.Dial, closed: ctx}
	callAll, err := s.start(ctx, n, connect)
	testkit.Must(t, err)

	synctest.Wait() // until the client of a warm-up call has released its result
	idle := liveHeap()
	callAll()
	testkit.Pass(3 * time.Second) // calls that waited for a first result have started
	held := liveHeap() - idle
	t.Logf("%.1f times the limit", float64(held)/testLimit)
	if runtime.KeepAlive(callAll); held < testLimit/16 || held > 3*testLimit {
		t.Errorf("%d MiB are in use with a limit of %d MiB", held>>20, testLimit>>20)
	}

	cancel()
	n.callers.Wait()
	testkit.Pass(time.Second)
	// A call this large is admitted beside another only if all memory was released.
	c := nodetest.Connect(t, n.url, mpreg.WithDialer(hosts.Dial))
	go func() { _, _ = c.Call(t.Context(), "hold", nil) }()
	synctest.Wait()
	_, err = c.With(mpreg.Timeout(time.Second)).Call(t.Context(), "hold", strings.Repeat("x", testLimit-10<<10))
	if e := nodetest.AsError(t, err); e.Code != mpreg.DeadlineExceeded {
		t.Errorf("after the callers have left: %v", err)
	}
	synctest.Wait()
	_, err = c.Call(t.Context(), "export", 1) // would wait forever for a leaked reservation
	testkit.Must(t, err)
}

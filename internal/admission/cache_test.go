package admission

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
)

func servingController(slots int, bytes int64) *Controller {
	node := nodestate.New("id")
	node.Configure(config.Config{MaxInFlight: slots, MaxInFlightBytes: bytes, MaxInFlightPerLink: 1}, config.ServerOptions{})
	node.Enter(nodestate.Serving)
	return New(node)
}

// stock puts slots and bytes in every cache, as requests on all processors would.
func stock(c *Controller, slots, bytes int64) {
	c.anyOpen.Store(true)
	for i := range c.caches {
		c.caches[i].reopen()
		c.caches[i].apply(counts{running: -slots, bytes: -bytes})
		c.running.Add(slots)
		c.bytes.Add(bytes)
	}
}

func (c *Controller) snapshot() counts {
	return counts{c.running.Load(), c.bytes.Load(), c.buffered.Load()}
}

// TestCallSharesNothing would deadlock if a call took the node's lock.
func TestCallSharesNothing(t *testing.T) {
	c := servingController(1<<10, 1<<30)
	stock(c, 1, 1000)
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.snapshot()
	quota := c.NewQuota()
	upload := c.NewUpload(quota)
	if err := upload.Grow(100); err != nil {
		t.Fatal(err)
	}
	ticket, e := c.Admit(External, quota, 100)
	if e != nil {
		t.Fatal(e)
	}
	c.AddBytes(quota, 100)
	if c.CheckMemory(quota) != nil || c.ReserveBytes(100) != nil {
		t.Error("the node has no memory")
	}
	during := c.snapshot()
	upload.Release()
	ticket.Finish()
	if after := c.snapshot(); during != before || after != before {
		t.Errorf("the node's counts went from %v to %v and %v", before, during, after)
	}
}

// TestLimitsAreExactWithCaches fills a node from many goroutines, again and again.
func TestLimitsAreExactWithCaches(t *testing.T) {
	const size, want = 10, 200
	for name, c := range map[string]*Controller{
		"slots": servingController(want, 1<<30), "bytes": servingController(1<<20, want*size),
	} {
		stock(c, 1, size)
		for range 20 {
			tickets := make(chan Ticket, 2*want)
			concurrently(func() {
				for len(tickets) <= want {
					ticket, e := c.Admit(External, nil, size)
					if e != nil {
						return
					}
					tickets <- ticket
				}
			})
			close(tickets)
			if len(tickets) != want {
				t.Fatalf("%s: admitted %d requests, want %d", name, len(tickets), want)
			}
			concurrently(func() {
				for ticket := range tickets {
					ticket.Finish()
					churn(c)
				}
			})
		}
		if c.Running() != 0 || c.snapshot() != (counts{}) {
			t.Errorf("%s: an idle node counts %v", name, c.snapshot())
		}
	}
}

// TestCachesCauseNoRejection has exactly as many callers as the node has slots.
func TestCachesCauseNoRejection(t *testing.T) {
	c := servingController(goroutines, goroutines*40)
	concurrently(func() {
		for range 1000 {
			ticket, e := c.Admit(External, nil, 40)
			if e != nil {
				t.Error(e)
				return
			}
			ticket.Finish()
		}
	})
}

func TestDrainWaitsForCaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := servingController(1<<10, 1<<30)
		stock(c, 1, 100)
		outer, _ := c.Admit(External, nil, 1)
		c.Drain()
		if _, e := c.Admit(External, nil, 1); e == nil {
			t.Fatal("a draining node admitted a request")
		}
		var drained atomic.Bool
		go func() { drained.Store(c.Wait(t.Context())) }()
		synctest.Wait()
		nested, e := c.Admit(Nested, nil, 1)
		if e != nil {
			t.Fatal(e)
		}
		for _, ticket := range []Ticket{outer, nested} {
			synctest.Wait()
			if drained.Load() {
				t.Fatal("the drain ended before a request")
			}
			ticket.Finish()
		}
		synctest.Wait()
		if !drained.Load() {
			t.Error("the drain did not end")
		}
	})
}

// churn makes an HTTP call, if the node admits it.
func churn(c *Controller) {
	upload := c.NewUpload(nil)
	_ = upload.Grow(7)
	upload.Release()
	if ticket, e := c.Admit(External, nil, 7); e == nil {
		ticket.Finish()
	}
}

const goroutines = 32

func concurrently(f func()) {
	var all sync.WaitGroup
	for range goroutines {
		all.Go(f)
	}
	all.Wait()
}

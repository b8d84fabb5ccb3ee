package main

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// callers sends the traffic of a workload.
type callers struct {
	workload     *workload
	clients      []*mpreg.Client
	upload       []byte
	stalledUntil atomic.Int64 // in Unix nanoseconds
}

// A stallingConn does not read before a given time.
type stallingConn struct {
	net.Conn
	until *atomic.Int64
}

func (c stallingConn) Read(p []byte) (int, error) {
	pause(time.Until(time.Unix(0, c.until.Load())))
	return c.Conn.Read(p)
}

// maxRefusals is the number of refused connections after which connect stops waiting for each. The calls then show which
// clients get in.
const maxRefusals = 3

func connect(ctx context.Context, w *workload, url string) *callers {
	c := &callers{workload: w, upload: make([]byte, w.upload)}
	options := []mpreg.ClientOption{
		mpreg.WithoutDiscovery(), mpreg.WithLogger(slog.New(slog.DiscardHandler)), mpreg.Timeout(w.timeout),
		mpreg.WithDialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return stallingConn{conn, &c.stalledUntil}, nil
		}),
	}
	if w.json {
		options = append(options, mpreg.WithCodec(codec.JSON{}))
	}
	refusals := 0
	for range w.clients {
		client := mpreg.NewClient(url, options...)
		c.clients = append(c.clients, client)
		if refusals < maxRefusals && !becomesReady(ctx, client) {
			refusals++
		}
	}
	return c
}

func becomesReady(ctx context.Context, client *mpreg.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return client.Ready(ctx) == nil
}

func (c *callers) close() {
	for _, client := range c.clients {
		_ = client.Close()
	}
}

// call makes the call with number i, and reads all of its result.
func (c *callers) call(ctx context.Context, i int) (err error) {
	w := c.workload
	t := task{Sent: time.Now().UnixNano(), Delay: w.delay, Gap: w.gap, Size: w.size, Items: w.items, Upload: c.upload}
	client := c.clients[i%len(c.clients)]
	if w.traffic == "call" {
		_, err = client.Call(ctx, "call", t)
		return err
	}
	for _, err = range mpreg.Stream[codec.Value](ctx, client, "stream", t) {
		pause(w.read)
	}
	return err
}

// warmUp lets the node learn the size of the results.
func (c *callers) warmUp(ctx context.Context) {
	var calls sync.WaitGroup
	for i := range c.workload.warm {
		calls.Go(func() { _ = c.call(ctx, i) })
	}
	calls.Wait()
}

// run sends the calls, and waits for all of them.
func (c *callers) run(ctx context.Context) *result {
	w := c.workload
	r := &result{calls: w.n, outcomes: make(map[string]int)}
	var mu sync.Mutex
	var calls sync.WaitGroup
	began := time.Now()
	c.stalledUntil.Store(began.Add(w.stall).UnixNano())
	for i := range w.n {
		if w.rate > 0 {
			pause(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(w.rate))))
		}
		calls.Go(func() {
			err := c.call(ctx, i)
			mu.Lock()
			defer mu.Unlock()
			r.outcomes[outcomeOf(err)]++
			r.firstError = cmp.Or(r.firstError, err)
		})
	}
	calls.Wait()
	r.took = time.Since(began)
	return r
}

package clustertest_test

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// startWorker connects a worker to node 1. It responds to each call with its name after 20 ms, until crash
// is called.
func startWorker(t *testing.T, c *mpregtest.Cluster, name, offer string) (crash func()) {
	t.Helper()
	socket := testkit.DialWorker(t, c.Node(1).URL(), websocket.Dialer{NetDialContext: c.Dial})
	socket.Register(offer)
	testkit.Must(t, socket.SetReadDeadline(time.Time{}))
	var wg sync.WaitGroup
	var writing sync.Mutex
	wg.Go(func() {
		for {
			var call struct{ U string }
			if _, data, err := socket.ReadMessage(); err != nil || json.Unmarshal(data, &call) != nil {
				return
			}
			wg.Go(func() {
				testkit.Pass(20 * time.Millisecond)
				writing.Lock()
				defer writing.Unlock()
				_ = socket.WriteJSON(map[string]string{"role": "internal-answer", "u": call.U, "answer": name})
			})
		}
	})
	crash = func() {
		_ = socket.Close()
		wg.Wait()
	}
	t.Cleanup(crash)
	c.WaitConverged()
	return crash
}

// TestKeySticksToWorker checks that a key reaches one worker through any node, waits for it while it is
// busy, and moves only while it is gone.
func TestKeySticksToWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const offer = `{"fun":"f","max_concurrent":2}`
		c := mpregtest.NewCluster(t, 2)
		crash := make(map[string]func())
		for _, name := range []string{"a", "b", "c"} {
			crash[name] = startWorker(t, c, name, offer)
		}
		place := func(client *mpreg.Client) (workers [16]string) { // within the queue's capacity
			var wg sync.WaitGroup
			for key := range workers {
				wg.Go(func() {
					var err error
					if workers[key], err = mpreg.Call[string](t.Context(), client.With(mpreg.Key(key)), "f"); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			return workers
		}
		remote, local := c.Node(0).Client(), c.Node(1).Client()
		before := place(local)
		for _, client := range []*mpreg.Client{local, remote, local.With(mpreg.Hedge(time.Second)), remote.With(mpreg.OnNode("node-1"))} {
			if got := place(client); got != before {
				t.Fatalf("got %v, want %v", got, before)
			}
		}
		crash["b"]()
		synctest.Wait()
		after, used := place(remote), make(map[string]bool)
		for key, name := range before {
			if used[name] = true; after[key] == "b" || name != "b" && after[key] != name {
				t.Errorf("key %d went from %s to %s", key, name, after[key])
			}
		}
		if len(used) != 3 {
			t.Errorf("not all workers have keys: %v", before)
		}
		startWorker(t, c, "b", offer)
		if got := place(remote); got != before {
			t.Errorf("with a replacement: got %v, want %v", got, before)
		}
	})
}

// TestHotKeyOverflows checks that other workers take the calls of a key that do not fit in its worker's part of the queue.
func TestHotKeyOverflows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		startWorker(t, c, "a", `{"fun":"f","max_concurrent":1}`)
		startWorker(t, c, "b", `{"fun":"f","max_concurrent":1}`)
		client := c.Node(1).Client().With(mpreg.Key("k"))
		var calls []<-chan testkit.Outcome[string]
		for range 1 + 4 + 1 { // running, queued, and one more
			calls = append(calls, testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), client, "f") }))
			synctest.Wait()
		}
		first := <-calls[0]
		for i, call := range calls[1:] {
			if got := <-call; got.Err != nil || (got.Value == first.Value) != (i < 4) {
				t.Errorf("call %d: got %v, after %v", i+1, got, first)
			}
		}
	})
}

func TestHotKeyPassesOverWorkerToMeetDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		for _, name := range []string{"a", "b", "c"} {
			startWorker(t, c, name, `{"fun":"f","max_concurrent":2}`)
		}
		client := c.Node(0).Client().With(mpreg.Key("k"), mpreg.Timeout(50*time.Millisecond))
		_, err := client.Call(t.Context(), "f") // shows how long a call takes
		testkit.Must(t, err)
		if served, failed := callAtRate(t, client, 240, 1); failed > 0 { // each worker can run 100
			t.Errorf("%d calls failed; served: %v", failed, served)
		}
	})
}

// TestCallsSurviveWorkerCrash checks that another worker of the node takes over more calls than the retry
// budget covers, whatever other locs it has.
func TestCallsSurviveWorkerCrash(t *testing.T) {
	for _, locs := range []string{`["a"]`, `["a","b"]`} {
		for entry := range 2 {
			t.Run(fmt.Sprintf("%s,node-%d", locs, entry), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := mpregtest.NewCluster(t, 2)
					crash := startWorker(t, c, "first", `{"fun":"f","idempotent":true,"locs":["a"]}`)
					startWorker(t, c, "second", `{"fun":"f","idempotent":true,"locs":`+locs+`}`)
					client := c.Node(entry).Client()
					done := testkit.Later(func() (*mpreg.Response, error) {
						r := mpreg.NewRequest()
						for range 256 {
							r.Add("f").At("a")
						}
						return client.Do(t.Context(), r)
					})
					testkit.Pass(10 * time.Millisecond)
					crash()
					testkit.Must(t, (<-done).Err)
				})
			})
		}
	}
}

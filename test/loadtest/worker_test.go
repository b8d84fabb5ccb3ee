package loadtest_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// startWorker connects a worker for "predict" to a node. answer returns the fields of its response, and may take time.
func startWorker(t *testing.T, c *mpregtest.Cluster, node int, answer func() string) {
	startLimitedWorker(t, c, node, 0, answer)
}

// startLimitedWorker is startWorker with a concurrency limit.
func startLimitedWorker(t *testing.T, c *mpregtest.Cluster, node, limit int, answer func() string) {
	ws, _, err := (&websocket.Dialer{NetDialContext: c.Dial}).Dial(c.Node(node).URL(), nil)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		ws.Close()
		running.Wait()
	})
	writing := make(chan struct{}, 1)
	send := func(message string) {
		writing <- struct{}{}
		_ = ws.WriteMessage(websocket.TextMessage, []byte(message))
		<-writing
	}
	send(fmt.Sprintf(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"predict","max_concurrent":%d}]}}`, limit))
	running.Go(func() {
		for {
			var m struct{ Role, U string }
			if ws.ReadJSON(&m) != nil {
				return
			}
			if m.Role == "internal-rpc" {
				running.Go(func() { send(fmt.Sprintf(`{"role":"internal-answer","u":%q,%s}`, m.U, answer())) })
			}
		}
	})
}

const workerCalls = 500

// workerFailures returns how many calls fail, at 100 per second, if one worker of four is on the given node and always gives that response.
func workerFailures(t *testing.T, badNode int, response string) (failed int64) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, quietNodes)
		for range 3 {
			startWorker(t, c, 1, func() string {
				testkit.Pass(100 * time.Millisecond)
				return `"answer":1`
			})
		}
		startWorker(t, c, badNode, func() string { return response })
		testkit.Pass(time.Second)
		failed = countFailures(t, c.Node(0).Client())
	})
	return failed
}

// countFailures makes workerCalls calls, at 100 per second.
func countFailures(t *testing.T, client *mpreg.Client) int64 {
	var failed atomic.Int64
	var running sync.WaitGroup
	for range workerCalls {
		running.Go(func() {
			if _, err := client.Call(t.Context(), "predict"); err != nil {
				failed.Add(1)
			}
		})
		testkit.Pass(10 * time.Millisecond)
	}
	running.Wait()
	return failed.Load()
}

// TestBadWorkerCostsFewCalls checks that it makes no difference whether the worker shares its node with the healthy ones.
func TestBadWorkerCostsFewCalls(t *testing.T) {
	for response, tolerated := range map[string]int64{
		`"executed":"no","error":{"code":1011,"message":"the GPU is taken"}`: 0,
		`"error":{"message":"device lost"}`:                                  25,
	} {
		for node := 1; node <= 2; node++ {
			if n := workerFailures(t, node, response); n > tolerated {
				t.Errorf("%d of %d calls failed with a worker on node %d that responds %s", n, workerCalls, node, response)
			}
		}
	}
}

// TestFullZoneAvoidsItsFailingWorker gives the only preferred node a failing worker, and more calls than its other worker can take.
// The excess belongs in another zone.
func TestFullZoneAvoidsItsFailingWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, quietNodes, mpregtest.Config(func(i int, cfg *mpreg.Config) {
			cfg.Resources = []string{fmt.Sprint("zone-", i)}
		}))
		healthy := func() string {
			testkit.Pass(40 * time.Millisecond)
			return `"answer":1`
		}
		startLimitedWorker(t, c, 1, 2, healthy)
		startLimitedWorker(t, c, 1, 2, func() string { return `"error":{"message":"device lost"}` })
		startLimitedWorker(t, c, 2, 8, healthy)
		testkit.Pass(time.Second)
		if n := countFailures(t, c.Node(0).Client().With(mpreg.Prefer("zone-1"))); n > 15 {
			t.Errorf("%d of %d calls failed", n, workerCalls)
		}
	})
}

package loadtest_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// startWorker connects a worker for "predict" to a node. answer returns the fields of its response, and may take time.
func startWorker(t *testing.T, c *mpregtest.Cluster, node int, answer func() string) {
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
	send(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"predict"}]}}`)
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
func workerFailures(t *testing.T, badNode int, response string) int64 {
	var failed atomic.Int64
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
		client := c.Node(0).Client()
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
	})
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

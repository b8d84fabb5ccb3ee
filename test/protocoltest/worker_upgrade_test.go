package protocoltest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// keywordWorker connects a worker whose function f accepts only the given keyword, and rejects other
// calls as not executed. It counts its calls.
func keywordWorker(t *testing.T, s *mpreg.Server, keyword string, calls *atomic.Int64) {
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = w.Conn.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			var call struct {
				U      string
				Kwargs map[string]any
			}
			if w.Conn.ReadJSON(&call) != nil {
				return
			}
			calls.Add(1)
			result := `"executed":"no","error":{"code":1006,"message":"unknown keyword"}`
			if call.Kwargs[keyword] != nil {
				result = fmt.Sprintf(`"answer":%q`, keyword)
			}
			_ = w.Conn.WriteJSON(json.RawMessage(fmt.Sprintf(`{"role":"internal-answer","u":%q,%s}`, call.U, result)))
		}
	})
}

// TestNewKeywordReachesUpgradedWorker: workers declare no parameters, so they are tried in turn, on the
// same node and on others.
func TestNewKeywordReachesUpgradedWorker(t *testing.T) {
	var calls atomic.Int64
	nodes := nodetest.Trio(t, func(int, *mpreg.Server) {})
	for range 6 {
		keywordWorker(t, nodes[0], "old", &calls)
	}
	keywordWorker(t, nodes[0], "new", &calls)
	keywordWorker(t, nodes[1], "old", &calls)
	keywordWorker(t, nodes[2], "newest", &calls)
	client := nodes[0].Client()
	testkit.Eventually(t, "all providers", func() bool {
		providers, err := mpreg.Call[[]any](t.Context(), client, "mpreg.providers", "f")
		return err == nil && len(providers) == 3
	})
	for _, keyword := range []string{"old", "new", "newest"} {
		for range 10 {
			if got, err := mpreg.Call[string](t.Context(), client, "f", mpreg.Kwargs{keyword: 1}); got != keyword || err != nil {
				t.Fatalf("%s: got %q, %v", keyword, got, err)
			}
		}
	}
	calls.Store(0)
	if _, err := client.Call(t.Context(), "f", mpreg.Kwargs{"typo": 1}); !errors.Is(err, mpreg.InvalidArgument) || calls.Load() != 9 {
		t.Errorf("got %v after %d attempts, want one per worker", err, calls.Load())
	}
	if left := nodetest.Status(t, nodes[0]).RetryBudget; left != 100 {
		t.Errorf("%d retries are left, want 100", left)
	}
}

package outputtest_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/mpregtest"
)

// A tree has a large schema, because its structs all have different types.
type (
	branch[L, R any] struct {
		Left  *L
		Right *R
	}
	level1[T any] = branch[[1]T, [2]T]
	level2[T any] = branch[level1[[1]T], level1[[2]T]]
	level3[T any] = branch[level2[[1]T], level2[[2]T]]
	level4[T any] = branch[level3[[1]T], level3[[2]T]]
	tree          branch[level4[int], level4[bool]]
)

func identity[T any](x T) T { return x }

func registerShards[T any](s *mpreg.Server, n int) {
	for _, loc := range numbered("shard=%d", n) {
		s.MustRegister("get", identity[T], loc)
	}
}

func shardCluster[T any](tb testing.TB, maxMessageBytes int64, n int) *mpregtest.Cluster {
	return mpregtest.NewCluster(tb, 1,
		mpregtest.Config(func(_ int, c *mpreg.Config) { c.MaxMessageBytes = maxMessageBytes }),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			registerShards[T](s, n)
			return nil
		}))
}

func openAPIOfShards[T any](tb testing.TB, n int) func() {
	client := &http.Client{Transport: &http.Transport{DialContext: shardCluster[T](tb, 0, n).Dial, DisableKeepAlives: true}}
	return func() {
		r, err := http.NewRequestWithContext(tb.Context(), http.MethodGet, "http://node-0/openapi.json", nil)
		testkit.Must(tb, err)
		response, err := client.Do(r)
		testkit.Must(tb, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			tb.Fatalf("status %d, %v: %s", response.StatusCode, err, body)
		}
	}
}

func checkOfShards[T any](tb testing.TB, n int) func() {
	client := shardCluster[T](tb, 0, n).Client()
	return func() {
		if err := mpreg.Def[func(context.Context, T) (T, error)]("get").Check(tb.Context(), client); err != nil {
			tb.Fatal(err)
		}
	}
}

func registrationOfShards[T any](tb testing.TB, n int) func() {
	return func() {
		var r mpreg.Registry
		for _, loc := range numbered("shard=%d", n) {
			if err := r.Register("get", identity[T], loc); err != nil {
				tb.Fatal(err)
			}
		}
	}
}

var shardWorkloads = map[string]struct{ small, large workload }{
	"openapi":  {openAPIOfShards[int], openAPIOfShards[tree]},
	"check":    {checkOfShards[int], checkOfShards[tree]},
	"register": {registrationOfShards[int], registrationOfShards[tree]},
}

// TestShardCostsLessThanItsSchema checks that what depends on the type is paid once.
func TestShardCostsLessThanItsSchema(t *testing.T) {
	const shards, maxBytesPerShard = 200, 15 << 10 // the schemas of a tree take 30 kB
	for name, w := range shardWorkloads {
		t.Run(name, func(t *testing.T) {
			few, many := w.large(t, 1), w.large(t, 1+shards)
			few()
			many()
			base := allocs.Bytes(t, few)
			limit := base + shards*maxBytesPerShard
			if n := allocatedWarm(t, many, limit); n > limit {
				t.Errorf("each shard allocates %d bytes, want at most %d", (n-base)/shards, maxBytesPerShard)
			}
		})
	}
}

func BenchmarkShards(b *testing.B) {
	for name, w := range shardWorkloads {
		b.Run(name+"/int", func(b *testing.B) { benchmark(b, w.small, 3000) })
		b.Run(name+"/tree", func(b *testing.B) { benchmark(b, w.large, 50) })
	}
}

func TestDescribeFailsBeforeEncoding(t *testing.T) {
	const limit = 1 << 20
	client := shardCluster[tree](t, limit, 200).Client()
	run := func() {
		_, err := mpreg.Call[mpreg.Value](t.Context(), client, "mpreg.describe", "get")
		if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Details["limit"] != "message_bytes" {
			t.Fatalf("got %v, want the limit message_bytes", err)
		}
	}
	run()
	if n := allocatedWarm(t, run, limit); n > limit {
		t.Errorf("the failure allocates %d bytes, want at most %d", n, limit)
	}
}

// TestSchemasCrossNodesOnce checks shards whose plain descriptions do not fit in a message.
func TestSchemasCrossNodesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2,
			mpregtest.Config(func(i int, c *mpreg.Config) { c.MaxMessageBytes = []int64{0, 256 << 10}[i] }),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				registerShards[tree](s, i*20)
				return nil
			}))
		client := c.Node(0).Client()
		if err := mpreg.Def[func(context.Context, tree) (tree, error)]("get").Check(t.Context(), client); err != nil {
			t.Error(err)
		}
		got, err := mpreg.Call[[]mpreg.Description](t.Context(), client, "mpreg.describe", "get")
		if err != nil || len(got) != 20 {
			t.Fatalf("got %d descriptions, %v; want 20", len(got), err)
		}
		want := c.Node(1).Server().Describe("get")[0]
		for _, d := range got {
			if want.Locs = d.Locs; !reflect.DeepEqual(d, want) {
				t.Fatalf("the description of %s differs from its node's", d.Locs)
			}
		}
	})
}

func TestDescriptionsDoNotShareMemory(t *testing.T) {
	var r mpreg.Registry
	if err := r.Register("get", identity[int]); err != nil {
		t.Fatal(err)
	}
	d := r.Describe("get")[0]
	want := string(d.Params[0])
	clear(d.Params[0])
	clear(d.Result)
	if d = r.Describe("get")[0]; string(d.Params[0]) != want || string(d.Result) != want {
		t.Errorf("got %q and %q, want %q", d.Params[0], d.Result, want)
	}
}

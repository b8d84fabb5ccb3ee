package graphtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const bankShards, bankNodes = 4, 5

// A bank is a cluster whose shards come and go. Node 0 coordinates, and has none. Shard N holds 10 to the power of N, so a sum
// tells how often each shard has counted.
type bank struct {
	*mpregtest.Cluster
	*rand.Rand
	down   [bankNodes]bool
	holder [bankShards]int // 0 if the shard has none
}

func shardLoc(shard int) string { return "shard=" + strconv.Itoa(shard) }

func balance(ctx context.Context) int {
	testkit.Pass(3 * time.Millisecond)
	shard, _ := strconv.Atoi(mpreg.InfoFromContext(ctx).Locs[0][len("shard="):])
	return []int{1, 10, 100, 1000}[shard]
}

func (b *bank) start(shard, node int) {
	if !b.down[node] && b.holder[shard] != node {
		b.holder[shard] = node
		_ = b.Node(node).Server().Replace("balance", mpreg.Func(balance, mpreg.Idempotent()), shardLoc(shard))
	}
}

// disturb makes one random change. Most changes repair something, so that complete answers stay common.
func (b *bank) disturb() {
	node, shard := 1+b.IntN(bankNodes-1), b.IntN(bankShards)
	switch n, from := b.IntN(10), b.holder[shard]; {
	case b.down[node]:
		b.Node(node).Restart()
		b.down[node] = false
	case slices.Contains(b.holder[:], 0) && n < 8:
		b.start(slices.Index(b.holder[:], 0), node)
	case n%4 == 0:
		if b.down[node] = true; n == 0 {
			_ = b.Node(node).Stop()
		} else {
			b.Node(node).Kill()
		}
		for shard := range b.holder {
			if b.holder[shard] == node {
				b.holder[shard] = 0
			}
		}
	case from != 0 && from != node: // a move, with a gap or with an overlap
		if n%2 == 0 {
			b.start(shard, node)
		}
		b.Node(from).Server().Unregister("balance", shardLoc(shard))
		if b.holder[shard] == from {
			b.holder[shard] = 0
		}
	}
}

// sum sends one of the ways to ask all shards, and returns "complete", "partial" or "failed".
func (b *bank) sum(t *testing.T, way int) string {
	r := mpreg.NewRequest()
	parts := r.Add("balance")
	switch way % 4 {
	case 0:
		parts.AtEach("shard=*").RequireShards(bankShards)
	case 1:
		parts.AtEach("shard=*").RequireShards(bankShards).Optional(time.Second, 0)
	case 2:
		parts.AtEach(shardLoc(0), shardLoc(1), shardLoc(2), shardLoc(3)).Optional(time.Second, 0)
	case 3:
		parts.AtResult("shard", r.Add("echo", []int{0, 1, 2, 3}).Each())
	}
	sum := r.Add("sum", parts)
	resp, err := b.Node(0).Server().Client().With(mpreg.Timeout(10*time.Second)).Do(t.Context(), r)
	if err != nil {
		return "failed"
	}
	got, err := mpreg.Get[int](resp, sum)
	want := 1111
	for _, loc := range resp.Missing(parts) {
		shard, _ := strconv.Atoi(loc[len("shard="):])
		want -= []int{1, 10, 100, 1000}[shard]
	}
	if got != want || err != nil {
		t.Errorf("way %d: the sum is %d, %v, and %q is missing", way%4, got, err, resp.Missing(parts))
	}
	if want != 1111 {
		return "partial"
	}
	return "complete"
}

// TestFanOutsWhileShardsChange starts, moves, stops and kills shards at random. Each answer must be complete, name exactly
// the shards that it lacks, or be an error. At first, some shards have never started.
func TestFanOutsWhileShardsChange(t *testing.T) {
	testkit.Slow(t)
	outcomes := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seeds/4; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				quiet := mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)} })
				b := &bank{Cluster: mpregtest.NewCluster(t, bankNodes, quiet, mpregtest.Latency(time.Millisecond)), Rand: rand.New(rand.NewPCG(seed, 0))}
				b.Node(0).Server().MustRegister("sum", func(parts []int) (sum int) {
					for _, n := range parts {
						sum += n
					}
					return sum
				})
				var mu sync.Mutex
				var requests sync.WaitGroup
				for range 40 {
					for way := range 8 {
						delay := time.Duration(b.IntN(12)) * time.Millisecond
						requests.Go(func() {
							testkit.Pass(delay)
							outcome := b.sum(t, way)
							mu.Lock()
							defer mu.Unlock()
							outcomes[outcome]++
						})
					}
					testkit.Pass(6 * time.Millisecond)
					b.disturb()
					testkit.Pass([]time.Duration{time.Millisecond, 100 * time.Millisecond, 5 * time.Second}[b.IntN(3)])
				}
				requests.Wait()

				for slices.Contains(b.holder[:], 0) || slices.Contains(b.down[:], true) {
					b.disturb()
				}
				b.WaitConverged()
				testkit.Pass(time.Minute)
				for way := range 4 {
					if outcome := b.sum(t, way); outcome != "complete" {
						t.Errorf("way %d has %s although all shards are back", way, outcome)
					}
				}
			})
		})
	}
	if t.Log(outcomes); *seeds >= 42 && len(outcomes) < 3 {
		t.Errorf("got only %v", outcomes)
	}
}

package invoke

import (
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestCallTreesAreLimitedAndForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var trees callTrees
		const small, large = 1, 2
		sizes := map[uint32]int64{small: 1, large: minTreeLimit + 1}
		for id, size := range sizes {
			trees.add(&wire.Nesting{Tree: id, Outermost: "f"}, size, new(config.Config))
		}
		if err := trees.failure(small); err != nil {
			t.Errorf("the small tree: got %v, want it to continue", err)
		}
		for id, size := range sizes {
			trees.remove(id, size)
		}
		testkit.WantError(t, "the large tree, just after its last call", trees.failure(large), rpcerr.ResourceExhausted, rpcerr.ExecutedNo)
		testkit.Pass(stopLinger)
		synctest.Wait()
		if len(trees.trees) != 0 || trees.size != 0 || trees.stopped.Load() != 0 {
			t.Errorf("%d trees of size %d remain, %d of them stopped; want none", len(trees.trees), trees.size, trees.stopped.Load())
		}
	})
}

package clienttest_test

import (
	"os/exec"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestShard checks that every kind of function that has several shards learns which one a
// call is for, and has no shard outside a fan-out.
func TestShard(t *testing.T) {
	eachLanguage(t, func(t *testing.T, l language) {
		s := nodetest.NewServer(t, mpreg.Config{})
		testkit.Must(t, s.Supervise(1, func() *exec.Cmd { return l.script("shard") }))
		nodetest.Run(t, s)
		client := s.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(testkit.Patience))
		functions, none := []string{"plain", "coroutine", "generator", "async_generator"}, any("")
		if l.name == "JavaScript" {
			functions, none = append(functions, "threaded"), nil
		}
		for _, function := range functions {
			r := mpreg.NewRequest()
			each, single := r.Add(function).AtEach("shard=*").RequireShards(1), r.Add(function).At("shard=1")
			resp, err := client.Do(t.Context(), r)
			testkit.Must(t, err)
			shards, err := mpreg.Get[[][]string](resp, each)
			testkit.Must(t, err)
			if diff := cmp.Diff([][]string{{"shard=0"}, {"shard=1"}, {"shard=2"}}, shards); diff != "" {
				t.Errorf("%s in a fan-out (-want +got):\n%s", function, diff)
			}
			got, err := mpreg.Get[[]any](resp, single)
			testkit.Must(t, err)
			if diff := cmp.Diff([]any{none}, got); diff != "" {
				t.Errorf("%s in a single call (-want +got):\n%s", function, diff)
			}
		}
	})
}

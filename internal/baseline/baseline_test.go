package baseline

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/testkit"
)

// clusterOf returns the reports of a cluster that has one node for each entry of b.
func clusterOf(b *Baseline) (reports []contract.Report) {
	for _, name := range slices.Sorted(maps.Keys(b.Functions)) {
		for _, e := range b.Functions[name] {
			member := &contract.Member{
				ID:        fmt.Sprint(len(reports)),
				Resources: e.Resources,
				Functions: []contract.Registration{{Name: e.Name, Locs: e.Locs}},
			}
			reports = append(reports, contract.Report{Member: member, Descriptions: []contract.Description{e.Description}})
		}
	}
	return reports
}

// FuzzBaseline checks that the cluster that a file describes passes the check against it, and is saved as a file
// that describes the same cluster.
func FuzzBaseline(f *testing.F) {
	data, err := os.ReadFile("../../cmd/mpreg/testdata/stored/baselines/65eb1c99.json")
	testkit.Must(f, err)
	f.Add(data)
	f.Add([]byte(`[{"name":"f","locs":["b","a"],"params":[{"type":"array","items":{"type":"integer"}}],"variadic":true,"result":true}]
		[{"name":"f","params":[{"title":"x"}],"keywords":{"properties":{"x":{}}},"result":null,"worker":true,"stream":true}]`))
	f.Add([]byte(`[{"name":"f"}] {}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := Parse(t.Context(), data)
		if err != nil {
			return
		}
		saved, err := Format(t.Context(), clusterOf(b))
		testkit.Must(t, err)
		reread, err := Parse(t.Context(), saved)
		testkit.Must(t, err)
		forward, _ := b.Compare(t.Context(), clusterOf(reread))
		backward, _ := reread.Compare(t.Context(), clusterOf(b))
		if problems := slices.Concat(forward, backward); len(problems) > 0 {
			t.Fatalf("an unchanged cluster has problems: %v", problems)
		}
		if again, err := Format(t.Context(), clusterOf(reread)); err != nil || !bytes.Equal(again, saved) {
			t.Fatalf("saved as\n%s\nand then as\n%s, %v", saved, again, err)
		}
	})
}

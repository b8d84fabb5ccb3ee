package baseline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

// shardReports returns the report of a node with n shards of a function whose result has the given number of fields.
func shardReports(n, fields int, locs ...string) []contract.Report {
	properties := make([]string, fields)
	for i := range properties {
		properties[i] = fmt.Sprintf(`"f%d":{"type":"integer"}`, i)
	}
	result := json.RawMessage(`{"type":"object","properties":{` + strings.Join(properties, ",") + `}}`)
	r := contract.Report{Member: &contract.Member{ID: "1", Name: "a"}}
	for i := range n {
		f := contract.Registration{Name: "get", Locs: append([]string{fmt.Sprint("shard=", i)}, locs...)}
		r.Functions = append(r.Functions, f)
		r.Descriptions = append(r.Descriptions, contract.Description{Name: f.Name, Locs: f.Locs, Params: []json.RawMessage{}, Result: result})
	}
	return []contract.Report{r}
}

// checkShards returns a function that saves n shards, and checks them against shards that have gained locs.
func checkShards(tb testing.TB, n, fields int, locs ...string) func() {
	before, after := shardReports(n, fields), shardReports(n, fields, locs...)
	return func() {
		data, err := Format(tb.Context(), before)
		if err != nil {
			tb.Fatal(err)
		}
		saved, err := Parse(tb.Context(), data)
		if err != nil {
			tb.Fatal(err)
		}
		if problems, err := saved.Compare(tb.Context(), after); len(problems) > 0 || err != nil {
			tb.Fatalf("compare = %v, %v; want no problems", problems, err)
		}
	}
}

func TestCheckOfShardsIsLinear(t *testing.T) {
	for _, locs := range [][]string{nil, {"zone=a"}} {
		small := allocs.PerRun(t, 1, checkShards(t, 50, 1, locs...))
		large := allocs.PerRun(t, 1, checkShards(t, 500, 1, locs...))
		if large > 15*small {
			t.Errorf("new locs %q: %.0f allocations for 50 shards, %.0f for 500", locs, small, large)
		}
	}
}

func TestCheckParsesEachTypeOnce(t *testing.T) {
	narrow := allocs.PerRun(t, 1, checkShards(t, 200, 1))
	wide := allocs.PerRun(t, 1, checkShards(t, 200, 20))
	if wide > 2*narrow {
		t.Errorf("%.0f allocations for 1 field, %.0f for 20", narrow, wide)
	}
}

func TestBaselineStopsWithContext(t *testing.T) {
	reports := shardReports(2, 1)
	data, err := Format(t.Context(), reports)
	testkit.Must(t, err)
	saved, err := Parse(t.Context(), data)
	testkit.Must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, formatErr := Format(ctx, reports)
	_, parseErr := Parse(ctx, data)
	_, compareErr := saved.Compare(ctx, reports)
	for _, err := range []error{formatErr, parseErr, compareErr} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("format, parse, compare = %v, %v, %v; want all canceled", formatErr, parseErr, compareErr)
		}
	}
}

func BenchmarkCheckShards(b *testing.B) {
	for _, n := range []int{3000, 30000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			b.ReportAllocs()
			for run := checkShards(b, n, 1); b.Loop(); {
				run()
			}
		})
	}
}

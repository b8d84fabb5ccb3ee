// Command costs prints what calls cost: allocations, allocated bytes, and bytes on the wire. Unlike processor time, these do
// not depend on the load of the machine. It is built against each version of mpreg.
package main

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/test/compare/faketime"
)

func main() {
	runtime.GOMAXPROCS(1)  // pools have a part for each processor
	debug.SetGCPercent(-1) // a collection empties the pools, so measure chooses when one runs
	faketime.PrintAndExit(measureAll)
}

func measureAll(t *testing.T) string {
	var lines strings.Builder
	for _, value := range names(values) {
		c := newCluster(t, values[value])
		for _, path := range names(c.clients) {
			for _, codec := range names(codecs) {
				client := c.clients[path].With(mpreg.UseCodec(codecs[codec]))
				for route, option := range trials(value) {
					input := fmt.Sprintf("value=%s route=%s option=%s codec=%s path=%s", value, route, option, codec, path)
					cost, err := c.measure(t.Context(), prepare(client, route, option, values[value]))
					if err != nil {
						t.Errorf("%s: %v", input, err)
					}
					for _, measure := range names(cost) {
						fmt.Fprintf(&lines, "%s measure=%s\t%d\n", input, measure, cost[measure])
					}
				}
			}
		}
	}
	return lines.String()
}

// trials yields each route without an option, and for the small value also the usual routes with each option.
func trials(value string) iter.Seq2[string, string] {
	return func(yield func(route, option string) bool) {
		for _, route := range append(names(routes), withRoute) {
			for _, option := range names(options) {
				isTried := option == noOption || value == smallValue && slices.Contains(usualRoutes, route)
				if isTried && !yield(route, option) {
					return
				}
			}
		}
	}
}

func names[T any](table map[string]T) []string { return slices.Sorted(maps.Keys(table)) }

const (
	// The cheapest of several batches counts. The others have filled a pool or a cache, or grown a table.
	batches   = 4
	batchSize = 4

	// maxGarbage is how much may be allocated between collections.
	maxGarbage = 64 << 20
)

// measure returns the cost of one call in all nodes and the client, by measure. No fake time passes, so there is no gossip.
func (c *cluster) measure(ctx context.Context, call func(context.Context) error) (map[string]int64, error) {
	allocations, allocated, sent := int64(math.MaxInt64), int64(math.MaxInt64), int64(math.MaxInt64)
	var before, after runtime.MemStats
	for range batches {
		sentBefore := c.network.Bytes()
		runtime.ReadMemStats(&before)
		for range batchSize {
			if err := call(ctx); err != nil {
				return nil, err
			}
			synctest.Wait() // some of a call's work follows its response
		}
		runtime.ReadMemStats(&after)
		allocations = min(allocations, int64(after.Mallocs-before.Mallocs))
		allocated = min(allocated, int64(after.TotalAlloc-before.TotalAlloc))
		sent = min(sent, c.network.Bytes()-sentBefore)
	}
	if after.HeapAlloc > maxGarbage {
		runtime.GC()
	}
	return map[string]int64{
		"allocations":     allocations / batchSize,
		"allocated-bytes": allocated / batchSize,
		"wire-bytes":      sent / batchSize,
	}, nil
}

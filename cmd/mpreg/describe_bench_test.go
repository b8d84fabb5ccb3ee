package main

import (
	"encoding/json"
	"fmt"
	"io"
	"testing"
)

func BenchmarkDescribeShards(b *testing.B) {
	for _, shards := range []int{1000, 10_000} {
		b.Run(fmt.Sprintf("shards=%d", shards), func(b *testing.B) {
			node := member{Name: "a", State: "alive"}
			var list []description
			for i := range shards {
				o := offer{Name: "get", Locs: []string{fmt.Sprintf("shard=%d", i)}, Signature: "(string)"}
				node.Functions = append(node.Functions, o)
				list = append(list, description{offer: o, Params: []json.RawMessage{[]byte(`{"type":"string"}`)}})
			}
			b.ReportAllocs()
			for b.Loop() {
				if err := writeDescriptions(io.Discard, list, offerings([]member{node})); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// Package stubs connects the conformance suite to mpreggrpc. It serves the suite's functions as gRPC methods, and calls
// them through generated stubs. Its API has no gRPC types, because the suite's module must not require gRPC.
package stubs

import (
	"encoding/json"
	"iter"
	"strings"

	"github.com/mpreg/mpreg/test/integrations/stubs/suitepb"
)

// Adapter implements the interface grpcAdapter of the suite.
type Adapter struct{}

type items = iter.Seq2[json.RawMessage, error]

// argumentsKey is the metadata key with the other arguments of a method that has a request stream.
const argumentsKey = "arguments-bin"

// A method stands for one function of the suite.
type method struct {
	fullName string
	call     callFunc
}

// methods is keyed by the name of the function.
var methods = map[string]method{
	"add":       {suitepb.Calls_Add_FullMethodName, unary(client.Add)},
	"identity":  {suitepb.Calls_Identity_FullMethodName, unary(client.Identity)},
	"repeat":    {suitepb.Calls_Repeat_FullMethodName, unary(client.Repeat)},
	"record":    {suitepb.Calls_Record_FullMethodName, unary(client.Record)},
	"forbidden": {suitepb.Calls_Forbidden_FullMethodName, unary(client.Forbidden)},
	"fail":      {suitepb.Calls_Fail_FullMethodName, unary(client.Fail)},
	"fail-with": {suitepb.Calls_FailWith_FullMethodName, unary(client.FailWith)},
	"nested":    {suitepb.Calls_Nested_FullMethodName, unary(client.Nested)},
	"missing":   {suitepb.Absent_Missing_FullMethodName, unary(client.Missing)},

	"block":                     {suitepb.Blocking_Block_FullMethodName, unary(client.Block)},
	"block-idempotent":          {suitepb.Blocking_BlockIdempotent_FullMethodName, unary(client.BlockIdempotent)},
	"block-stubbornly":          {suitepb.Blocking_BlockStubbornly_FullMethodName, unary(client.BlockStubbornly)},
	"block-then-fill":           {suitepb.Blocking_BlockThenFill_FullMethodName, unary(client.BlockThenFill)},
	"block-with":                {suitepb.Blocking_BlockWith_FullMethodName, unary(client.BlockWith)},
	"block-serially":            {suitepb.Serial_BlockSerially_FullMethodName, unary(client.BlockSerially)},
	"block-stubbornly-serially": {suitepb.Serial_BlockStubbornlySerially_FullMethodName, unary(client.BlockStubbornlySerially)},

	"count":           {suitepb.Streams_Count_FullMethodName, serverStreaming(client.Count)},
	"trickle":         {suitepb.Streams_Trickle_FullMethodName, serverStreaming(client.Trickle)},
	"flood":           {suitepb.Streams_Flood_FullMethodName, serverStreaming(client.Flood)},
	"fail-after-item": {suitepb.Streams_FailAfterItem_FullMethodName, serverStreaming(client.FailAfterItem)},
	"consume":         {suitepb.Streams_Consume_FullMethodName, clientStreaming(client.Consume)},
	"consume-one":     {suitepb.Streams_ConsumeOne_FullMethodName, clientStreaming(client.ConsumeOne)},
	"mirror":          {suitepb.Streams_Mirror_FullMethodName, bidirectional(client.Mirror)},
}

// Method returns the name in the cluster of the method that stands for function, or "" if none does.
func (Adapter) Method(function string) string {
	return strings.TrimPrefix(methods[function].fullName, "/")
}

// functionOf returns the function that a method stands for.
func functionOf(fullName string) string {
	for function, m := range methods {
		if m.fullName == fullName {
			return function
		}
	}
	return ""
}

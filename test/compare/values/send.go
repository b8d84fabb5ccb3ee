package main

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregproto"
)

var codecs = map[string]codec.Codec{"json": codec.JSON{}, "cbor": codec.CBOR{}, "binary": mpregproto.Binary{}}

// A trial sends the inputs in one codec, along one path through the cluster.
type trial struct {
	path, codec string
	worker      string // the language of the worker that receives the inputs; empty for Go functions
	generated   bool   // whether to send the generated inputs too
	plain       bool   // whether to take only the plain routes
}

// A generated input takes the plain routes, and one in generatedShare of the others. Each type is in
// dozens of inputs, so nearly every type, and every position, still meets every route.
const generatedShare = 8

func (t trial) includes(in input, r route) bool {
	switch {
	case (r.uses&goFunctions != 0 || in.retyped) && t.worker != "":
		return false
	case r.uses&pairs != 0 && !in.isPair():
		return false
	case r.uses&staticTypes != 0 && in.static == nil:
		return false
	case t.plain:
		return r.isPlain() && !in.retyped
	case !in.generated:
		return true
	}
	// The choice depends only on names, so that a new input does not move the others to other routes.
	hash := crc32.ChecksumIEEE(fmt.Append(nil, in.names, r.name))
	isSent := t.generated || in.tagged && t.worker == ""
	return isSent && (r.isPlain() || hash%generatedShare == 0)
}

// senders is the number of concurrent calls, which share system calls and so take less time.
const senders = 16

// send runs a trial, and returns a line for each outcome.
func send(ctx context.Context, client *mpreg.Client, t trial) string {
	client = client.With(mpreg.UseCodec(codecs[t.codec]))
	all := slices.Collect(maps.Values(inputs))
	outputs := make([]string, len(all))
	var wg sync.WaitGroup
	for first := range senders {
		wg.Go(func() {
			for i := first; i < len(all); i += senders {
				outputs[i] = t.sendInput(ctx, client, all[i])
			}
		})
	}
	wg.Wait()
	return strings.Join(outputs, "")
}

func (t trial) sendInput(ctx context.Context, client *mpreg.Client, in input) string {
	c := call{client: client, codec: codecs[t.codec], loc: cmp.Or(t.worker, goLoc), input: in}
	var lines strings.Builder
	for _, r := range routes {
		if t.includes(in, r) {
			seen, err := r.run(ctx, c)
			t.writeOutcomes(&lines, in, r, seen, err)
		}
	}
	return lines.String()
}

func (t trial) writeOutcomes(lines *strings.Builder, in input, r route, seen view, err error) {
	receivers := goReceivers
	switch {
	case t.worker != "":
		receivers = []string{t.worker}
	case r.uses&staticTypes != 0:
		receivers = []string{"typed"}
	}
	for _, receiver := range receivers {
		texts := seen[receiver]
		if err != nil {
			texts = []string{describeError(err)}
		}
		for i, subject := range in.subjects() {
			outcome := abbreviate(texts[min(i, len(texts)-1)]) // an error stands for both halves
			fmt.Fprintf(lines, "%s route=%s codec=%s path=%s receiver=%s\t%s\n", subject, r.name, t.codec, t.path, receiver, outcome)
		}
	}
}

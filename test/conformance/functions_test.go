package conformance_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
)

// A host is a node or a worker that runs the functions.
type host interface {
	// info describes the call that ctx belongs to.
	info(ctx context.Context) callInfo
	// drain returns once the host accepts no new calls. Running calls continue.
	drain(t *testing.T)
	// crash drops all connections without notice.
	crash()
}

// A goHost runs the functions of this file. The SDKs' workers have their own, in testdata.
type goHost interface {
	host
	// call calls fun(key) on behalf of the caller that ctx belongs to.
	call(ctx context.Context, fun, key string) (any, error)
}

type callInfo struct {
	Function string
	Caller   string
	Sender   string
	Headers  map[string]string
	Locs     []string
	Shard    string
}

type function struct {
	fn            any // func(context.Context, A...) (R, error)
	idempotent    bool
	sharded       bool
	maxConcurrent int
	locs          []string
	params        []string // the names in the Python worker
}

// shards are the locs of the sharded functions.
var shards = []string{"shard=a", "shard=b", "shard=c"}

type stream = iter.Seq2[any, error]

const (
	outOfPaper mpreg.Code = 2001
	itemBytes             = 4 << 10
)

// functions returns the service that every executor provides.
func functions(h goHost, p *probes) map[string]function {
	s := service{h, p}
	return map[string]function{
		"add":      {fn: s.add, params: []string{"a", "b"}},
		"identity": {fn: s.identity},
		"reverse":  {fn: s.reverse},
		"halve":    {fn: s.halve},
		"repeat":   {fn: s.repeat},
		"join":     {fn: s.join},
		"greet":    {fn: s.greet},
		"verbatim": {fn: s.verbatim},
		"receipt":  {fn: s.receipt},
		"numbers":  {fn: s.numbers},
		"size":     {fn: s.size},

		"shard":    {fn: s.shard, locs: shards},
		"last-loc": {fn: s.lastLoc, locs: shards},

		"record":    {fn: s.record},
		"forbidden": {fn: s.record}, // not in the access file
		"fail":      {fn: s.fail},
		"nested":    {fn: s.nested},

		"fail-with":       {fn: s.failWith, locs: shards},
		"fail-after-item": {fn: s.failAfterItem},

		"block":                     {fn: s.block},
		"block-idempotent":          {fn: s.block, idempotent: true},
		"block-serially":            {fn: s.block, maxConcurrent: 1},
		"block-sharded":             {fn: s.block, maxConcurrent: 1, sharded: true},
		"block-stubbornly":          {fn: s.blockStubbornly},
		"block-stubbornly-serially": {fn: s.blockStubbornly, maxConcurrent: 1},
		"block-then-fill":           {fn: s.blockThenFill},
		"block-with":                {fn: s.blockWith},

		"count":           {fn: s.count},
		"trickle":         {fn: s.trickle, idempotent: true},
		"trickle-sharded": {fn: s.trickle, sharded: true},
		"flood":           {fn: s.flood},

		"consume":     {fn: s.consume, idempotent: true},
		"consume-one": {fn: s.consumeOne, idempotent: true},
		"mirror":      {fn: s.mirror},
	}
}

// service implements the functions. Those with a key report their runs to the probe of that key.
type service struct {
	host   goHost
	probes *probes
}

func (service) add(_ context.Context, a, b int) (int, error) { return a + b, nil }

func (service) identity(_ context.Context, v mpreg.Value) (mpreg.Value, error) { return v, nil }

func (service) reverse(_ context.Context, data []byte) ([]byte, error) {
	data = slices.Clone(data)
	slices.Reverse(data)
	return data, nil
}

func (service) halve(_ context.Context, values []float32) ([]float32, error) {
	halves := make([]float32, len(values))
	for i, v := range values {
		halves[i] = v / 2
	}
	return halves, nil
}

func (service) repeat(_ context.Context, text string, n int) (string, error) {
	return strings.Repeat(text, n), nil
}

type joinOptions struct {
	Separator string `json:"separator"`
}

func (service) join(_ context.Context, words []string, o joinOptions) (string, error) {
	return strings.Join(words, o.Separator), nil
}

type greeting struct {
	Name string `json:"name"`
	Age  int    `json:"age"`
}

func (service) greet(_ context.Context, g greeting) (string, error) {
	return fmt.Sprintf("%s is %d", g.Name, g.Age), nil
}

func (s service) shard(ctx context.Context) (string, error) { return s.host.info(ctx).Shard, nil }

func (s service) lastLoc(ctx context.Context) (string, error) {
	locs := s.host.info(ctx).Locs
	return locs[len(locs)-1], nil
}

func (s service) record(ctx context.Context, key string, v mpreg.Value) (string, error) {
	s.probes.get(key).report(run{ctx, s.host, v})
	return "done", nil
}

func (s service) enter(ctx context.Context, key string) *probe {
	p := s.probes.get(key)
	p.report(run{ctx: ctx, host: s.host})
	return p
}

func (s service) fail(ctx context.Context, key, how string) (any, error) {
	s.enter(ctx, key)
	switch how {
	case "panic":
		panic("out of order")
	case "code":
		return nil, &mpreg.Error{Code: outOfPaper, Message: "out of paper", Details: details{"tray": 2}}
	}
	return nil, errors.New("boom")
}

func (s service) nested(ctx context.Context, fun, key string) (any, error) {
	return s.host.call(ctx, fun, key)
}

// block returns when its probe is released or its context is done.
func (s service) block(ctx context.Context, key string) (string, error) {
	select {
	case <-s.enter(ctx, key).released.Done():
		return "done", nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func (s service) blockStubbornly(ctx context.Context, key string) (string, error) {
	<-s.enter(ctx, key).released.Done()
	return "done", nil
}

func (s service) blockWith(ctx context.Context, key string, _ mpreg.Value) (string, error) {
	return s.block(ctx, key)
}

func (s service) blockThenFill(ctx context.Context, key string, size int) (string, error) {
	_, err := s.block(ctx, key)
	return strings.Repeat("x", size), err
}

// count yields the numbers below n, and then an error if fail is set.
func (service) count(_ context.Context, n int, fail bool) (stream, error) {
	return func(yield func(any, error) bool) {
		for i := range n {
			if !yield(i, nil) {
				return
			}
		}
		if fail {
			yield(nil, mpreg.Errorf(outOfPaper, "out of paper"))
		}
	}, nil
}

// trickle yields one item and then blocks.
func (s service) trickle(ctx context.Context, key string) (stream, error) {
	return func(yield func(any, error) bool) {
		if yield("first", nil) {
			yield(s.block(ctx, key))
		}
	}, nil
}

// flood yields items until yield returns false, and then releases its probe.
func (s service) flood(ctx context.Context, key string) (stream, error) {
	p := s.enter(ctx, key)
	return func(yield func(any, error) bool) {
		defer p.release()
		for item := strings.Repeat("x", p.floodItemBytes); yield(item, nil); {
			p.yielded.Add(1)
			if p.resumeFlood != nil {
				<-p.resumeFlood
			}
		}
	}, nil
}

package wire

import (
	"testing"

	"pgregory.net/rapid"
)

// The fast path never accepts a request that the validator would reject.
func TestTriviallyValid(t *testing.T) {
	name := rapid.OneOf(rapid.StringN(1, 5, -1), rapid.StringN(0, 300, -1))
	list := rapid.OneOf(rapid.SliceOfN(name, 0, 2), rapid.SliceOfN(rapid.Just("x"), 0, 300))
	trivial := 0
	property := func(t *rapid.T) {
		size := rapid.SampledFrom([]int{1, 1, 1, 2, 0, MaxCommands, MaxCommands + 1}).Draw(t, "commands")
		r := &Request{
			U: name.Draw(t, "u"), Commands: make([]Command, size),
			Refs:        rapid.SampledFrom([]string{"", RefsExplicit, "names"}).Draw(t, "refs"),
			Return:      list.Draw(t, "return"),
			TimeoutMS:   rapid.Float64().Draw(t, "timeout_ms"),
			Traceparent: name.Draw(t, "traceparent"), ClusterID: name.Draw(t, "cluster_id"), Node: name.Draw(t, "node"),
			Headers: rapid.MapOfN(name, name, 0, 3).Draw(t, "headers"),
			Window:  rapid.OneOf(rapid.Just(0), rapid.Int()).Draw(t, "window"),
			HedgeMS: rapid.Float64().Draw(t, "hedge_ms"),
		}
		for i := range r.Commands {
			r.Commands[i] = Command{Name: "c", Function: "f"}
		}
		if size > 0 {
			r.Commands[size-1] = Command{Name: name.Draw(t, "name"), Function: name.Draw(t, "fun"), Locs: list.Draw(t, "locs")}
		}
		if !r.triviallyValid() {
			return
		}
		trivial++
		if err := validate(r); err != nil {
			t.Fatalf("trivially valid, but %v", err)
		}
		for i := range r.Commands {
			if err := validate(&r.Commands[i]); err != nil {
				t.Fatalf("trivially valid, but %v", err)
			}
		}
	}
	// Few random requests are trivially valid, so one round may have none, above all with -short.
	for round := 0; trivial == 0 && round < 100; round++ {
		rapid.Check(t, property)
	}
	if trivial == 0 {
		t.Error("no request was trivially valid: nothing was tested")
	}
}

// The same holds for command options.
func TestOptionsTriviallyValid(t *testing.T) {
	list := rapid.SliceOfN(rapid.OneOf(rapid.StringN(1, 5, -1), rapid.StringN(0, 300, -1)), 0, 2)
	rapid.Check(t, func(t *rapid.T) {
		o := &CommandOptions{
			Prefer: list.Draw(t, "prefer"), FanOut: list.Draw(t, "at_each"), ForEach: list.Draw(t, "for_each"),
			RequireShards: rapid.SampledFrom([]int{0, 1, MaxElements, -1, MaxElements + 1}).Draw(t, "require_shards"),
		}
		if err := validate(o); err != nil && o.triviallyValid() {
			t.Fatalf("trivially valid, but %v", err)
		}
	})
}

// The limit in the struct tag of RequireShards is MaxElements.
func TestRequireShardsLimit(t *testing.T) {
	for n, valid := range map[int]bool{MaxElements: true, MaxElements + 1: false} {
		if err := validate(&CommandOptions{RequireShards: n}); (err == nil) != valid {
			t.Errorf("%d: got %v", n, err)
		}
	}
}

// Typical requests take the fast path, and large ones go to the validator.
func TestTriviallyValidMeansSmall(t *testing.T) {
	long := string(make([]byte, trivialSize+1))
	usual := func() *Request {
		return &Request{
			U: "1", Refs: RefsExplicit, Return: []string{"c"}, TimeoutMS: 5, Headers: map[string]string{"h": ""},
			Commands: []Command{{Name: "c", Function: "f", Locs: []string{"gpu"}, Refs: Refs{{Pointer: "/args/0"}}}},
		}
	}
	if !usual().triviallyValid() {
		t.Error("a typical request missed the fast path")
	}
	for name, change := range map[string]func(*Request){
		"u":                 func(r *Request) { r.U = long },
		"no u":              func(r *Request) { r.U = "" },
		"no commands":       func(r *Request) { r.Commands = nil },
		"commands":          func(r *Request) { r.Commands = make([]Command, MaxCommands+1) },
		"refs":              func(r *Request) { r.Refs = "x" },
		"timeout":           func(r *Request) { r.TimeoutMS = -1 },
		"window":            func(r *Request) { r.Window = -1 },
		"window bytes":      func(r *Request) { r.WindowBytes = -1 },
		"many window bytes": func(r *Request) { r.WindowBytes = maxWindowBytes + 1 },
		"wide window":       func(r *Request) { r.Window = maxWindow + 1 },
		"hedge":             func(r *Request) { r.HedgeMS = -1 },
		"return":            func(r *Request) { r.Return[0] = "" },
		"traceparent":       func(r *Request) { r.Traceparent = long },
		"cluster":           func(r *Request) { r.ClusterID = long },
		"node":              func(r *Request) { r.Node = long },
		"header name":       func(r *Request) { r.Headers[""] = "x" },
		"header":            func(r *Request) { r.Headers["h"] = long },
		"name":              func(r *Request) { r.Commands[0].Name = "" },
		"function":          func(r *Request) { r.Commands[0].Function = long },
		"locs":              func(r *Request) { r.Commands[0].Locs = make([]string, trivialSize+1) },
		"loc":               func(r *Request) { r.Commands[0].Locs[0] = "" },
		"keyword":           func(r *Request) { r.Commands[0].Kwargs = Results{long: {}} },
		"place":             func(r *Request) { r.Commands[0].Refs[0].Pointer = long },
		"headers": func(r *Request) {
			for i := range MaxHeaders {
				r.Headers[string(rune('一'+i))] = ""
			}
		},
	} {
		r := usual()
		if change(r); r.triviallyValid() {
			t.Errorf("%s: accepted by the fast path", name)
		}
	}
}

package wire

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

func typicalRequest() *Request {
	return &Request{
		U: "1", Refs: RefsExplicit, Return: []string{"c"}, TimeoutMS: 5, EndToEnd: EndToEnd{Headers: Headers{"h": ""}},
		Commands: []Command{{
			Name: "c", Function: "f", Locs: []string{"gpu"}, Refs: Refs{{Pointer: "/args/0"}}, Options: &CommandOptions{},
		}},
	}
}

// Each field is valid at its documented limit, and invalid beyond it.
func TestFieldLimits(t *testing.T) {
	text := func(n int) string { return strings.Repeat("é", n) } // limits count characters
	id := func(n int) string { return strings.Repeat("x", n) }
	list := func(n int) []string { return slices.Repeat([]string{"x"}, n) }
	for _, tt := range []struct {
		field string
		limit int
		set   func(r *Request, c *Command, n int)
	}{
		{"u", 128, func(r *Request, _ *Command, n int) { r.U = id(n) }},
		{"on_behalf_of", 128, func(r *Request, _ *Command, n int) { r.OnBehalfOf = id(n) }},
		{"cmds", 10_000, func(r *Request, _ *Command, n int) { r.Commands = slices.Repeat(r.Commands, n) }},
		{"return", 10_000, func(r *Request, _ *Command, n int) { r.Return = list(n) }},
		{"return[0]", 256, func(r *Request, _ *Command, n int) { r.Return[0] = text(n) }},
		{"traceparent", 256, func(r *Request, _ *Command, n int) { r.Traceparent = text(n) }},
		{"cluster_id", 256, func(r *Request, _ *Command, n int) { r.ClusterID = text(n) }},
		{"node", 256, func(r *Request, _ *Command, n int) { r.Node = text(n) }},
		{"node", 256, func(r *Request, _ *Command, n int) { r.Fetch, r.Commands = &Fetch{Node: text(n)}, nil }},
		{"window", 1 << 30, func(r *Request, _ *Command, n int) { r.Window = n }},
		{"window_bytes", 0, func(r *Request, _ *Command, n int) { r.WindowBytes = 1<<50 + int64(n) }},
		{"headers[é", 256, func(r *Request, _ *Command, n int) { r.Headers[text(n)] = "" }},
		{"headers[h]", 8192, func(r *Request, _ *Command, n int) { r.Headers["h"] = text(n) }},
		{"headers", 64, func(r *Request, _ *Command, n int) {
			for i := range n - 1 {
				r.Headers[strconv.Itoa(i)] = ""
			}
		}},
		{"cmds[0].name", 256, func(_ *Request, c *Command, n int) { c.Name = text(n) }},
		{"cmds[0].fun", 256, func(_ *Request, c *Command, n int) { c.Function = text(n) }},
		{"cmds[0].kwargs[é", 256, func(_ *Request, c *Command, n int) { c.Kwargs = Results{text(n): {}} }},
		{"cmds[0].locs", 256, func(_ *Request, c *Command, n int) { c.Locs = list(n) }},
		{"cmds[0].locs[0]", 256, func(_ *Request, c *Command, n int) { c.Locs[0] = text(n) }},
		{"cmds[0].refs[é", 4096, func(_ *Request, c *Command, n int) { c.Refs[0].Pointer = text(n) }},
		{"cmds[0].prefer", 256, func(_ *Request, c *Command, n int) { c.Options.Prefer = list(n) }},
		{"cmds[0].prefer[0]", 256, func(_ *Request, c *Command, n int) { c.Options.Prefer = []string{text(n)} }},
		{"cmds[0].key", 4096, func(_ *Request, c *Command, n int) { c.Options.Key = text(n) }},
		{"cmds[0].at_each", 10_000, func(_ *Request, c *Command, n int) { c.Options.FanOut = list(n) }},
		{"cmds[0].at_each[0]", 256, func(_ *Request, c *Command, n int) { c.Options.FanOut = []string{text(n)} }},
		{"cmds[0].require_shards", 250_000, func(_ *Request, c *Command, n int) { c.Options.RequireShards = n }},
		{"cmds[0].for_each", 10_000, func(_ *Request, c *Command, n int) { c.Options.ForEach = list(n) }},
		{"cmds[0].for_each[0]", 4096, func(_ *Request, c *Command, n int) { c.Options.ForEach = []string{text(n)} }},
	} {
		validate := func(n int) error {
			r := typicalRequest()
			tt.set(r, &r.Commands[0], n)
			return r.Validate()
		}
		if err := validate(tt.limit); err != nil {
			t.Errorf("%s at its limit: %v", tt.field, err)
		}
		if err := validate(tt.limit + 1); err == nil || !strings.Contains(err.Error(), `field "`+tt.field) {
			t.Errorf("%s beyond its limit: %v", tt.field, err)
		}
	}
}

func TestInvalidFields(t *testing.T) {
	for field, change := range map[string]func(*Request, *Command){
		"u":                         func(r *Request, _ *Command) { r.U = "" },
		"cmds":                      func(r *Request, _ *Command) { r.Commands = nil },
		"refs":                      func(r *Request, _ *Command) { r.Refs = "x" },
		"timeout_ms":                func(r *Request, _ *Command) { r.TimeoutMS = -1 },
		"window":                    func(r *Request, _ *Command) { r.Window = -1 },
		"window_bytes":              func(r *Request, _ *Command) { r.WindowBytes = math.MinInt64 },
		"hedge_ms":                  func(r *Request, _ *Command) { r.HedgeMS = -1 },
		"return[0]":                 func(r *Request, _ *Command) { r.Return[0] = "" },
		"headers[]":                 func(r *Request, _ *Command) { r.Headers[""] = "x" },
		"cmds[0].name":              func(_ *Request, c *Command) { c.Name = "" },
		"cmds[0].fun":               func(_ *Request, c *Command) { c.Function = "" },
		"cmds[0].locs[0]":           func(_ *Request, c *Command) { c.Locs[0] = "" },
		"cmds[0].require_shards":    func(_ *Request, c *Command) { c.Options.RequireShards = -1 },
		"cmds[0].optional.after_ms": func(_ *Request, c *Command) { c.Options.Optional = &Optional{AfterMS: -1} },
	} {
		r := typicalRequest()
		change(r, &r.Commands[0])
		if err := r.Validate(); err == nil || !strings.Contains(err.Error(), strconv.Quote(field)) {
			t.Errorf("%s: got %v", field, err)
		}
	}
}

// Every hop validates a request, also one with a long header, such as a token.
func TestValidationDoesNotAllocate(t *testing.T) {
	r := typicalRequest()
	r.Headers["authorization"] = strings.Repeat("x", 2000)
	var err error
	if n := allocs.PerRun(t, 10, func() { err = r.Validate() }); n != 0 || err != nil {
		t.Errorf("%v allocations: %v", n, err)
	}
}

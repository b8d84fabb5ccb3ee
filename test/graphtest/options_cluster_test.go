package graphtest

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const (
	liveNodes = 3 // the node with this index, if there is one, is killed

	injected mpreg.Code = 2001

	vault = "vault" // a resource of one node

	// An ordinary call takes a few milliseconds of fake time, so only a slow one times out.
	optionalTimeout = 200 * time.Millisecond
	slowCall        = 300 * time.Millisecond
)

// A layout describes a cluster and its client.
type layout struct {
	Providers []provider
	Config    mpreg.Config `json:"-"`
	Codec     codec.Codec  `json:"-"`
	Latency   time.Duration
	Entry     int // the coordinator
	InProcess bool

	Calm  bool // no function fails or takes time, so nothing may override a key or a preference
	Dead  bool // an extra node dies before the first request
	Crash bool // an extra node, whose functions all have replicas, dies during some requests

	Keyed   bool // registrations have different values for a key
	Guarded bool // the nodes deny each call that names the vault
}

// A provider is one registration of a function.
type provider struct {
	Node     int
	Function string
	Locs     []string
}

func nodeName(i int) string { return "node-" + strconv.Itoa(i) }

func resourcesOf(node int) []string {
	return [liveNodes][]string{{"zone=0"}, {"zone=1"}, {"zone=0", vault}}[node%liveNodes]
}

func (p provider) allLocs() []string { return slices.Concat(p.Locs, resourcesOf(p.Node)) }

// providers returns the live or dead registrations of a function that have all of locs. If node is not
// empty, only those on that node count.
func (l *layout) providers(function, node string, locs []string, dead bool) (list []provider) {
	for _, p := range l.Providers {
		lacks := func(loc string) bool { return !slices.Contains(p.allLocs(), loc) }
		if p.Function == function && dead == (l.Dead && p.Node == liveNodes) &&
			(node == "" || node == nodeName(p.Node)) && !slices.ContainsFunc(locs, lacks) {
			list = append(list, p)
		}
	}
	return list
}

// A behavior says what the function of a step does. Its result depends on all its arguments unless it is
// a constant, so a wrong argument also shows downstream.
type behavior struct {
	Kind          string // "constant", "echo" or "record"
	Constant      any
	Padding       int // the greatest size of a record's padding
	Items         int // the length of a record's list
	Failing, Slow int // in percent of the calls
	Salt          int
}

type fate int

const (
	isOrdinary fate = iota
	isFailing
	isSlow
)

// canonical returns a value as JSON with sorted keys.
func canonical(v any) string { return quote(v) }

func digest(v ...any) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(canonical(v)))
	return int(h.Sum32() >> 8)
}

func (b *behavior) fate(call string) fate {
	switch n := digest(call, b.Salt) % 100; {
	case n < b.Failing:
		return isFailing
	case n < b.Failing+b.Slow:
		return isSlow
	}
	return isOrdinary
}

// result returns the result of a call. The function "stream" yields the elements of the list it returns.
func (b *behavior) result(function, shard string, args []any) any {
	v := b.Constant
	switch b.Kind {
	case "echo":
		v = args[0]
	case "record":
		sum := digest(shard, args, b.Salt)
		items := make([]any, b.Items)
		for i := range items {
			items[i] = fmt.Sprintf("%x.%d", sum, i)
		}
		padding := strings.Repeat("p", b.Padding>>(sum%4/3*4)) // a quarter are small, so lists are mixed
		places := make([]any, 1+sum%2)
		for i := range places {
			n := digest(sum, i)
			locs := append(slices.Clone(shardLocs), vault, vault, "s*") // the last is no pattern here, so nobody provides it
			places[i] = map[string]any{"loc": locs[n%len(locs)], "t": "ab"[n%2 : n%2+1], "zone": n % 2}
		}
		v = map[string]any{"sum": sum, "key": "k" + strconv.Itoa(sum%4), "items": items, "padding": padding, "places": places}
	}
	if _, isList := v.([]any); function == "stream" && !isList {
		return []any{v}
	}
	return v
}

// An invocation is a call that a function received.
type invocation struct {
	node           int
	function, args string
	info           mpreg.Info
	done           <-chan struct{} // of its context
	start          time.Time
}

// A rig is a running cluster whose functions record their calls.
type rig struct {
	*layout
	cluster *mpregtest.Cluster
	client  *mpreg.Client
	placed  map[string]int // the node of each key, function and locs

	mu          sync.Mutex
	graph       *graph                  // the current request
	invocations map[string][]invocation // by the name of the call
}

func newRig(t *testing.T, l *layout) *rig {
	t.Helper()
	r, nodes := &rig{layout: l, placed: map[string]int{}}, liveNodes
	if l.Dead || l.Crash {
		nodes++
	}
	r.cluster = mpregtest.NewCluster(t, nodes, mpregtest.Setup(r.register), mpregtest.Latency(l.Latency),
		mpregtest.Config(func(i int, cfg *mpreg.Config) {
			cfg.KeepBytes, cfg.MaxMessageBytes, cfg.MaxParallel = l.Config.KeepBytes, l.Config.MaxMessageBytes, l.Config.MaxParallel
			cfg.Resources = resourcesOf(i)
		}),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			options := []mpreg.ServerOption{mpreg.WithCodec(l.Codec), mpreg.WithLogger(testkit.Quiet)}
			if l.Guarded {
				options = append(options, mpreg.WithAuthorizer(guardVault))
			}
			return options
		}))
	if l.Dead {
		r.cluster.Node(liveNodes).Kill()
		r.cluster.WaitConverged()
	}
	if r.client = r.cluster.Node(l.Entry).Server().Client(); !l.InProcess {
		r.client = r.cluster.Node(l.Entry).Client(mpreg.WithCodec(l.Codec), mpreg.WithoutDiscovery())
	}
	testkit.Must(t, r.client.Ready(t.Context()))
	return r
}

func guardVault(_ context.Context, inv *mpreg.Invocation) error {
	if slices.Contains(inv.Locs, vault) {
		return mpreg.Errorf(mpreg.PermissionDenied, "the vault is closed")
	}
	return nil
}

func (r *rig) register(node int, s *mpreg.Server) error {
	plain := func(ctx context.Context, a, b any, k mpreg.Kwargs) (any, error) { return r.serve(ctx, node, a, b, k) }
	stream := func(ctx context.Context, a, b any, k mpreg.Kwargs) iter.Seq2[any, error] {
		return func(yield func(any, error) bool) {
			v, err := r.serve(ctx, node, a, b, k)
			items, _ := v.([]any)
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if err != nil {
				yield(nil, err)
			}
		}
	}
	for _, p := range r.Providers {
		var fn any = plain
		if p.Function == "stream" {
			fn = stream
		}
		if r.Crash || p.Function == "idempotent" {
			fn = mpreg.Func(fn, mpreg.Idempotent())
		}
		if p.Node == node {
			if err := s.Register(p.Function, fn, p.Locs...); err != nil {
				return err
			}
		}
	}
	return nil
}

// serve records a call and behaves as its step says. A failing call returns its result too, so that a
// stream fails after its items.
func (r *rig) serve(ctx context.Context, node int, a, b any, k mpreg.Kwargs) (any, error) {
	info, kwargs := mpreg.InfoFromContext(ctx), map[string]any{}
	maps.Copy(kwargs, k)
	args := []any{a, b, kwargs}
	r.mu.Lock()
	g := r.graph
	r.invocations[info.Command] = append(r.invocations[info.Command], invocation{node, info.Function, canonical(args), info, ctx.Done(), time.Now()})
	r.mu.Unlock()
	name, _, _ := strings.Cut(info.Command, "[")
	i := slices.IndexFunc(g.Steps, func(s *step) bool { return s.Name == name })
	if i < 0 || info.Headers["graph"] != g.ID {
		return nil, fmt.Errorf("unexpected call %q of graph %q", info.Command, info.Headers["graph"])
	}
	behavior := &g.Steps[i].Behavior
	fate, delay := behavior.fate(info.Command), g.minDuration(info.Command)
	if fate == isSlow {
		delay = slowCall
	}
	if !r.Calm {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	v := behavior.result(info.Function, info.Shard, args)
	if fate == isFailing {
		return v, mpreg.Errorf(injected, "injected failure")
	}
	return v, nil
}

// minDuration returns how long an ordinary call takes, unless the layout is calm.
func (g *graph) minDuration(call string) time.Duration {
	return time.Duration(digest(call, g.ID)%4) * time.Millisecond
}

// followers returns how many calls of the latest request came to another node together with an earlier one. Such
// calls share a context.
func (r *rig) followers() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := map[<-chan struct{}]bool{}
	for _, calls := range r.invocations {
		for _, call := range calls {
			if call.node != r.Entry && seen[call.done] {
				n++
			}
			seen[call.done] = true
		}
	}
	return n
}

// merges returns how many commands of the latest request ran with a part of each result of a fan-out.
func (r *rig) merges() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.graph.Steps {
		if r.invocations[s.Name] != nil && slices.ContainsFunc(s.refs(), (*ref).merges) {
			n++
		}
	}
	return n
}

// request builds the request that g describes. A part of each result of a fan-out goes into the request's JSON, because
// only there can its path begin with an index.
func (g *graph) request(t *testing.T) *mpreg.Request {
	t.Helper()
	r := g.build()
	if !slices.ContainsFunc(g.Steps, func(s *step) bool { return slices.ContainsFunc(s.refs(), (*ref).merges) }) {
		return r
	}
	text, err := r.MarshalJSON()
	testkit.Must(t, err)
	var document map[string]any
	testkit.Must(t, json.Unmarshal(text, &document))
	commands, _ := document["cmds"].([]any)
	for _, c := range commands {
		command, _ := c.(map[string]any)
		refs, _ := command["refs"].(map[string]any)
		itemPaths, _ := command["item_paths"].(map[string]any)
		if itemPaths == nil {
			itemPaths = map[string]any{}
		}
		for pointer, v := range refs {
			if path, _ := v.([]any); len(path) > 1 && fmt.Sprint(path[1]) == everyResult {
				refs[pointer], itemPaths[pointer] = path[:1], path[2:]
				command["item_paths"] = itemPaths
			}
		}
	}
	r, err = mpreg.ParseRequest([]byte(quote(document)))
	testkit.Must(t, err)
	return r
}

// everyResult is an index that no list has. In the request that build returns, it marks a part of each result.
const everyResult = "999999"

func (g *graph) build() *mpreg.Request {
	r := mpreg.NewRequest()
	var commands []*mpreg.Command
	source := func(from *ref) mpreg.Source {
		switch c := commands[from.From]; {
		case from.merges():
			return c.Field(everyResult).Field(list(from.Item)...)
		case from.Each && from.Path == nil:
			return c.Each().Field(list(from.Item)...)
		case from.Each:
			return c.Field(list(from.Path)...).Each().Field(list(from.Item)...)
		case from.Path == nil:
			return c
		default:
			return c.Field(list(from.Path)...)
		}
	}
	bind := func(v any) any {
		return replace(v, nil, func(v any, _ []string) (any, bool) {
			if from, ok := v.(*ref); ok {
				return source(from), true
			}
			return nil, false
		})
	}
	for _, s := range g.Steps {
		kwargs, _ := bind(s.Kwargs).(map[string]any)
		c := r.Add(s.Function, bind(s.Args[0]), bind(s.Args[1]), mpreg.Kwargs(kwargs)).Named(s.Name).Key(bind(s.Key))
		if _, isObject := s.Args[1].(map[string]any); s.Put != nil && isObject {
			c.Put("/args/1/put", source(s.Put))
		} else if s.Put != nil {
			c.Put("put", source(s.Put))
		}
		if s.AtResult != nil {
			c.AtResult(s.AtKey, source(s.AtResult))
		}
		s.applyOptions(c)
		for _, i := range s.After {
			c.After(commands[i])
		}
		if commands = append(commands, c); s.Returned {
			r.Return(c)
		}
	}
	if g.Intermediate {
		r.ReturnIntermediate()
	}
	return r
}

func (s *step) applyOptions(c *mpreg.Command) {
	if c.At(s.At...); s.Prefer != nil {
		c.Prefer(s.Prefer...)
	}
	if s.AtEach != nil {
		c.AtEach(s.AtEach...)
	}
	if s.RequireShards > 0 {
		c.RequireShards(s.RequireShards)
	}
	if s.Optional != nil && s.Optional.Timeout {
		c.Optional(optionalTimeout, s.Optional.Fallback)
	} else if s.Optional != nil {
		c.Optional(0, s.Optional.Fallback)
	}
}

// reversed is a custom codec that writes JSON backwards. Like a codec that works by reflection, it ignores
// marshalers, and so writes a type without exported fields as an empty object.
type reversed struct{}

func (reversed) Name() string { return "reversed" }

func (reversed) Append(dst []byte, v any) ([]byte, error) {
	if values, ok := v.([]codec.Value); ok {
		v = make([]struct{}, len(values))
	}
	data, err := json.Marshal(v)
	slices.Reverse(data)
	return append(dst, data...), err
}

func (reversed) Decode(data []byte, v any) error {
	data = slices.Clone(data)
	slices.Reverse(data)
	return codec.JSON{}.Decode(data, v)
}

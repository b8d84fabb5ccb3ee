package mirror_test

import (
	"errors"
	"math"
	"math/big"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/mirror"
)

// The oracle in cmd/mpreggen tests conversions and changes with random types. These tests cover what it cannot produce.

type masked string

func (masked) MarshalText() ([]byte, error) { return []byte("****"), nil }

type opaque struct{ _ int }

type (
	pair       struct{ A, B int }
	pairMirror struct {
		_ struct{} `mirrors:"example.com/shop.pair"`
		A int      `json:"a"`
		B int      `json:"b"`
	}
)

func typeOf[T any]() reflect.Type { return reflect.TypeFor[T]() }

func TestChangedTypesAreStale(t *testing.T) {
	pairs := typeOf[pairMirror]()
	for name, c := range map[string][2]reflect.Type{
		"new field":            {typeOf[struct{ A, B, C int }](), pairs},
		"new unexported field": {typeOf[struct{ A, B, c int }](), pairs},
		"removed field":        {typeOf[struct{ A int }](), pairs},
		"renamed field":        {typeOf[struct{ A, C int }](), pairs},
		"reordered fields":     {typeOf[struct{ B, A int }](), pairs},
		"wider field":          {typeOf[struct{ A, B int64 }](), pairs},
		"field became local": {typeOf[struct {
			A int
			B int `mpreg:"-"`
		}](), pairs},
		"nested change":       {typeOf[map[string][]*struct{ A int }](), typeOf[map[string][]*pairMirror]()},
		"new marshal method":  {typeOf[masked](), typeOf[masked]()},
		"lost marshal method": {typeOf[opaque](), typeOf[opaque]()},
		"lost binary method":  {typeOf[opaque](), typeOf[[]byte]()},
		"longer array":        {typeOf[[3]int](), typeOf[[2]int]()},
		"other key":           {typeOf[map[int]int](), typeOf[map[string]int]()},
		"interface":           {typeOf[error](), typeOf[any]()},
		"struct became list":  {typeOf[[]int](), pairs},
	} {
		if _, err := mirror.PlanFor(c[0], c[1]); err == nil || !strings.Contains(err.Error(), "go generate") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	type withLocals struct {
		Lock  *sync.RWMutex
		A, B  int
		_     int
		Empty struct{}
		Hook  func() `mpreg:"-"`
	}
	if _, err := mirror.PlanFor(typeOf[withLocals](), pairs); err != nil {
		t.Errorf("fields that are not sent: %v", err)
	}
}

func planFor[T, M any](t *testing.T) *mirror.Plan {
	t.Helper()
	p, err := mirror.PlanFor(typeOf[T](), typeOf[M]())
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func toMirror[M, T any](t *testing.T, v T) (m M, err error) {
	t.Helper()
	err = planFor[T, M](t).ToMirror(reflect.ValueOf(&m).Elem(), reflect.ValueOf(&v).Elem())
	return m, err
}

type (
	node       struct{ Next []*node }
	nodeMirror struct {
		Next []*nodeMirror `json:"next"`
	}
)

// chain returns the ends of a list of n nodes.
func chain(n int) (first, last *node) {
	first = new(node)
	last = first
	for range n - 1 {
		last.Next = []*node{{}}
		last = last.Next[0]
	}
	return first, last
}

func TestCycles(t *testing.T) {
	for _, n := range []int{1, 2, 3, 100} {
		first, last := chain(n)
		shared := &node{Next: []*node{first, first}}
		if _, err := toMirror[*nodeMirror](t, shared); err != nil {
			t.Errorf("%d nodes that are reached twice: %v", n, err)
		}
		last.Next = []*node{first}
		if _, err := toMirror[*nodeMirror](t, shared); err == nil || !strings.Contains(err.Error(), "refers to itself") {
			t.Errorf("a cycle of %d nodes: got %v", n, err)
		}
	}
	long, _ := chain(100_000)
	if _, err := toMirror[*nodeMirror](t, long); err == nil || !strings.Contains(err.Error(), codec.ErrDepth.Error()) {
		t.Errorf("a long chain: got %v", err)
	}
}

// A token shows its bytes only if it is short.
type token struct{ data []byte }

func (t token) MarshalBinary() ([]byte, error) { return t.data[:min(len(t.data), 2)], nil }

func (t *token) UnmarshalBinary(data []byte) error {
	t.data = data
	return nil
}

func TestOnlyLossyMethodsAreRejected(t *testing.T) {
	if _, err := toMirror[[]byte](t, token{[]byte("secret")}); err == nil {
		t.Error("a truncated token was accepted")
	}
	_, empty := toMirror[[]byte](t, token{})
	_, short := toMirror[[]byte](t, token{[]byte("ok")})
	_, zero := toMirror[*big.Int](t, new(big.Int).Sub(big.NewInt(1), big.NewInt(1)))
	_, ratio := toMirror[*big.Rat](t, new(big.Rat))
	_, float := toMirror[*big.Float](t, big.NewFloat(1.5))
	_, monotonic := toMirror[time.Time](t, time.Now())
	_, normalized := toMirror[[]byte](t, url.URL{Host: "example.com", Path: "relative"})
	if err := errors.Join(ratio, float, empty, short, zero, monotonic, normalized); err != nil {
		t.Error(err)
	}
}

func TestTimeKeepsItsInstant(t *testing.T) {
	for offset, want := range map[int]int{3208: 0, 3600: 3600} {
		sent := time.Date(1880, 1, 1, 0, 0, 0, 0, time.FixedZone("", offset))
		m, err := toMirror[time.Time](t, sent)
		if _, got := m.Zone(); err != nil || !m.Equal(sent) || got != want {
			t.Errorf("%v became %v, %v", sent, m, err)
		}
	}
}

func TestErrorOfUnmarshalBinaryIsNotQuoted(t *testing.T) {
	m := []byte("pg://ada:tulip@db:port")
	err := planFor[url.URL, []byte](t).FromMirror(reflect.ValueOf(new(url.URL)).Elem(), reflect.ValueOf(m))
	if err == nil || strings.Contains(err.Error(), "tulip") {
		t.Errorf("got %v, want an error without the password", err)
	}
}

// changesOf returns the paths that a watch reports after edit.
func changesOf[T, M any](t *testing.T, m M, edit func(T)) []mirror.Path {
	t.Helper()
	var v T
	watch, err := planFor[T, M](t).Watch(reflect.ValueOf(&v).Elem(), reflect.ValueOf(&m).Elem())
	if err != nil {
		t.Fatal(err)
	}
	edit(v)
	return watch.AppendChanges(nil, "1")
}

// The paths are part of the protocol between releases of generated code.
func TestPaths(t *testing.T) {
	for name, c := range map[string][2][]mirror.Path{
		"field":   {changesOf(t, &pairMirror{}, func(p *pair) { p.B = 1 }), {{"1", "*", "b"}}},
		"element": {changesOf(t, make([]pairMirror, 2), func(p []pair) { p[1].A = 1 }), {{"1", "1", "a"}}},
		"scalars": {changesOf(t, []byte{1, 2}, func(p []byte) { clear(p) }), {{"1", "*"}}},
		"entry":   {changesOf(t, map[string]int{"a": 1}, func(p map[string]int) { clear(p) }), {{"1", `"a"`}}},
		"methods": {changesOf(t, big.NewInt(1), func(n *big.Int) { n.SetInt64(2) }), {{"1", "*"}}},
		"NaN":     {changesOf(t, []float64{math.NaN()}, func([]float64) {}), nil},
		"same":    {changesOf(t, big.NewInt(1), func(n *big.Int) { n.SetInt64(1) }), nil},
	} {
		if !reflect.DeepEqual(c[0], c[1]) {
			t.Errorf("%s: got %q, want %q", name, c[0], c[1])
		}
	}
}

func TestPathsThatDoNotFit(t *testing.T) {
	plan := planFor[[]*pair, []*pairMirror](t)
	for _, path := range []mirror.Path{{"2"}, {"-1"}, {"a"}, {"0=2"}, {"0="}, {"1", "*", "a"}, {"0", "*", "a", "b"}} {
		v, m := []*pair{{}, nil}, []*pairMirror{{A: 1}, {A: 1}}
		if err := plan.Apply(reflect.ValueOf(v), reflect.ValueOf(m), []mirror.Path{path}); err == nil || v[0].A != 0 {
			t.Errorf("%q: got %v and %+v", path, err, v[0])
		}
	}
	if err := plan.Apply(reflect.ValueOf([]*pair{{}}), reflect.ValueOf([]*pairMirror{}), []mirror.Path{{"0"}}); err == nil {
		t.Error("a shorter list was accepted")
	}
}

func TestEntryWithTimeKeyIsNotDuplicated(t *testing.T) {
	now := time.Now()
	v := map[time.Time]int{now: 1}
	decoded := map[time.Time]int{now.Round(0): 1}
	paths := changesOf(t, decoded, func(m map[time.Time]int) { m[now.Round(0)] = 2 })
	decoded[now.Round(0)] = 2
	for _, rest := range mirror.Steps(paths) {
		err := planFor[map[time.Time]int, map[time.Time]int](t).Apply(reflect.ValueOf(v), reflect.ValueOf(decoded), rest)
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(v) != 1 || v[now] != 2 {
		t.Errorf("got %v", v)
	}
}

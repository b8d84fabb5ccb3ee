package changes_test

import (
	"math"
	"math/big"
	"reflect"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/changes"
)

func TestNewLocationIsAChange(t *testing.T) {
	noon := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
	got := changesOf(t, &noon, func(at *time.Time) { *at = at.In(time.FixedZone("", 3600)) })
	if want := []changes.Path{{"1", "*"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Goroutines may share a map while each passes it to a method that writes only through one of its pointers.
func TestChangeBehindEntryLeavesMapAlone(t *testing.T) {
	target := new(pair)
	v := map[string]*pair{"a": target}
	m := map[string]*pair{"a": {A: 1}}
	// Such a write stores what the map already has, so only a reader can notice it. Unless the race detector is on,
	// that takes many attempts.
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for v["a"] == target {
			select {
			case <-stop:
				return
			default:
			}
		}
	}()
	defer func() {
		close(stop)
		<-stopped
	}()
	plan := planFor[map[string]*pair]()
	for range 20_000 {
		if err := plan.Apply(reflect.ValueOf(v), reflect.ValueOf(m), []changes.Path{{"a", "*", "a"}}); err != nil || target.A != 1 {
			t.Fatalf("got %v and %+v", err, *target)
		}
	}
}

// The paths are part of the protocol between releases of generated code.
func TestPaths(t *testing.T) {
	for name, c := range map[string][2][]changes.Path{
		"field":   {changesOf(t, &pair{}, func(p *pair) { p.B = 1 }), {{"1", "*", "b"}}},
		"element": {changesOf(t, make([]pair, 2), func(p []pair) { p[1].A = 1 }), {{"1", "1", "a"}}},
		"scalars": {changesOf(t, []byte{1, 2}, func(p []byte) { clear(p) }), {{"1", "*"}}},
		"entry":   {changesOf(t, map[string]int{"a": 1}, func(p map[string]int) { clear(p) }), {{"1", "a"}}},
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
	plan := planFor[[]*pair]()
	for _, path := range []changes.Path{{"2"}, {"-1"}, {"a"}, {"0=2"}, {"0="}, {"1", "*", "a"}, {"0", "*", "a", "b"}} {
		v, m := []*pair{{}, nil}, []*pair{{A: 1}, {A: 1}}
		if err := plan.Apply(reflect.ValueOf(v), reflect.ValueOf(m), []changes.Path{path}); err == nil || v[0].A != 0 {
			t.Errorf("%q: got %v and %+v", path, err, v[0])
		}
	}
	if err := plan.Apply(reflect.ValueOf([]*pair{{}}), reflect.ValueOf([]*pair{}), []changes.Path{{"0"}}); err == nil {
		t.Error("a shorter list was accepted")
	}
}

func TestEntryWithTimeKeyIsNotDuplicated(t *testing.T) {
	now := time.Now()
	v := map[time.Time]int{now: 1}
	decoded := map[time.Time]int{now.Round(0): 1}
	paths := changesOf(t, decoded, func(m map[time.Time]int) { m[now.Round(0)] = 2 })
	decoded[now.Round(0)] = 2
	for _, rest := range changes.Steps(paths) {
		err := planFor[map[time.Time]int]().Apply(reflect.ValueOf(v), reflect.ValueOf(decoded), rest)
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(v) != 1 || v[now] != 2 {
		t.Errorf("got %v", v)
	}
}

type (
	Audit    struct{ Author string }
	embedded struct {
		pair
		*Audit
	}
)

// Moving a field into an embedded struct changes no key, so it must not lose a change.
func TestPathsHaveTheKeysOfTheEncoding(t *testing.T) {
	got := changesOf(t, &embedded{Audit: new(Audit)}, func(e *embedded) { e.A, e.Author = 1, "ada" })
	if want := []changes.Path{{"1", "*", "a"}, {"1", "*", "&Audit", "*", "Author"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	wantDirectResult(t, func() embedded { return embedded{} }, func(e *embedded) { e.Audit = &Audit{"ada"} })
	for name, err := range map[string]error{
		"the provider embeds a pointer": apply(t, new(Audit), &Audit{"ada"}, changes.Path{"*", "&Audit"}),
		"the caller does":               apply(t, new(embedded), &embedded{Audit: &Audit{"ada"}}, changes.Path{"*", "Author"}),
	} {
		if err == nil {
			t.Errorf("%s: the change was dropped in silence", name)
		}
	}
}

package changes_test

import (
	"math"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"
)

type record struct {
	ID    int8            `json:"id"`
	Name  masked          `json:"name"`
	Rate  float64         `json:"rate"`
	At    *time.Time      `json:"at"`
	Sum   big.Int         `json:"sum"`
	Pairs []pair          `json:"pairs"`
	Links []*pair         `json:"links"`
	Boxed *[]pair         `json:"boxed"`
	Tags  map[string]pair `json:"tags"`
	Extra any             `json:"extra"`
}

func newRecord() *record {
	return &record{
		Pairs: []pair{{1, 2}, {3, 4}}, Links: []*pair{{1, 2}, {3, 4}}, Boxed: &[]pair{{}},
		Tags: map[string]pair{"a": {}}, Extra: []any{"a"},
	}
}

// patchOf returns the patch for an edit of a new record.
func patchOf(t *testing.T, edit func(*record)) (_ string, ok bool) {
	t.Helper()
	v := newRecord()
	watch := planFor[*record]().Watch(reflect.ValueOf(&v).Elem())
	defer watch.Stop()
	edit(v)
	patch, ok := watch.AppendPatch(nil, "1")
	return string(patch), ok
}

// The text of a patch is part of the protocol between releases.
func TestPatches(t *testing.T) {
	at := time.Date(2026, 3, 14, 9, 26, 53, 0, time.UTC)
	for want, edit := range map[string]func(*record){
		"":                                       func(*record) {},
		"1,*,id,'-7\n1,*,rate,'0.5\n":            func(r *record) { r.ID, r.Rate = -7, 0.5 },
		"1,*,name,'\"a,'é\"\n":                   func(r *record) { r.Name = "a,'é" },
		"1,*,at,'\"2026-03-14T09:26:53Z\"\n":     func(r *record) { r.At = &at },
		"1,*,sum,'12\n":                          func(r *record) { r.Sum.SetInt64(12) },
		"1,*,pairs,#,'2\n1,*,pairs,1,a,'9\n":     func(r *record) { r.Pairs[1].A = 9 },
		"1,*,links,#,'2\n1,*,links,0,*,b,'4\n":   func(r *record) { r.Links[0].B = 4 },
		"1,*,boxed,*,#,'1\n1,*,boxed,*,0,a,'1\n": func(r *record) { (*r.Boxed)[0].A = 1 },
	} {
		got, ok := patchOf(t, edit)
		if !ok || got != want {
			t.Errorf("got %q, %v, want %q", got, ok, want)
		}
		patched, edited := newRecord(), newRecord()
		edit(edited)
		for line := range strings.Lines(want) {
			change, err := planFor[*record]().ParseLine(reflect.ValueOf(patched), line[len("1,"):len(line)-1])
			if err != nil {
				t.Errorf("%q: %v", line, err)
			}
			change.Apply()
		}
		if !reflect.DeepEqual(patched, edited) {
			t.Errorf("%q gives %+v, want %+v", want, patched, edited)
		}
	}
}

func TestChangesThatNoPatchDescribes(t *testing.T) {
	for name, edit := range map[string]func(*record){
		"NaN":              func(r *record) { r.Rate = math.NaN() },
		"invalid UTF-8":    func(r *record) { r.Name = "\xff" },
		"a long string":    func(r *record) { r.Name = masked(strings.Repeat("a", 257)) },
		"a long number":    func(r *record) { r.Sum.Lsh(big.NewInt(1), 1000) },
		"an escape":        func(r *record) { r.Name = "\n" },
		"appended":         func(r *record) { r.Pairs = append(r.Pairs, pair{}) },
		"swapped structs":  func(r *record) { r.Pairs[0], r.Pairs[1] = r.Pairs[1], r.Pairs[0] },
		"swapped pointers": func(r *record) { r.Links[0], r.Links[1] = r.Links[1], r.Links[0] },
		"cleared struct":   func(r *record) { r.Pairs[0], r.Pairs[1] = pair{}, r.Pairs[0] },
		"in a map":         func(r *record) { r.Tags["a"] = pair{A: 1} },
		"new map":          func(r *record) { r.Tags = nil },
		"new any":          func(r *record) { r.Extra = "b" },
		"in an any":        func(r *record) { r.Extra.([]any)[0] = "b" },
	} {
		if patch, ok := patchOf(t, func(r *record) { r.ID = 1; edit(r) }); ok {
			t.Errorf("%s: got the patch %q", name, patch)
		}
	}
}

func TestLinesThatDoNotFit(t *testing.T) {
	plan := planFor[*record]()
	for _, line := range []string{
		"", "*,id,", "*,id,'128", `*,id,'"a"`, "*,id,a,'1", "*,at,*,'1", "*,pairs,#,'3", "*,pairs,2,a,'1", "*,pairs,-1,a,'1", "*,tags,a,a,'1", "'null",
		"*,pairs,'[]",
	} {
		v := newRecord()
		if _, err := plan.ParseLine(reflect.ValueOf(v), line); err == nil || !reflect.DeepEqual(v, newRecord()) {
			t.Errorf("%q: got %v and %+v", line, err, v)
		}
	}
	if _, err := plan.ParseLine(reflect.ValueOf(newRecord()), "*,newer,0,'1"); err != nil {
		t.Errorf("a field that only the provider has: %v", err)
	}
}

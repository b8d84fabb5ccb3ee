package graphtest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// inEachCodec runs f with a client of the first of three nodes, in each codec.
func inEachCodec(t *testing.T, setup func(i int, s *mpreg.Server) error, f func(*testing.T, *mpregtest.Cluster, *mpreg.Client)) {
	for _, cdc := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		t.Run(cdc.Name(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 3, mpregtest.Setup(setup))
				f(t, c, c.Node(0).Client().With(mpreg.UseCodec(cdc)))
			})
		})
	}
}

// registerStores gives the second node the shard "store=7" of the function "where", and the third "store=eu".
func registerStores(i int, s *mpreg.Server) error {
	if i == 0 {
		return nil
	}
	loc := []string{1: "store=7", 2: "store=eu"}[i]
	return errors.Join(
		s.Register("where", func(...any) string { return loc }, loc),
		s.Register(fmt.Sprint("on", i), func() int { return i }))
}

func TestWhichResultsAreLocs(t *testing.T) {
	inEachCodec(t, registerStores, func(t *testing.T, _ *mpregtest.Cluster, client *mpreg.Client) {
		for _, tc := range []struct {
			key   string
			value any
			want  string // the result, or a part of the error
		}{
			{"store", "eu", "store=eu"},
			{"store", 7, "store=7"},
			{"", "store=eu", "store=eu"},
			{"store", "us", "no node provides"},
			{"store", "*", "no node provides"}, // text, and no pattern
			{"store", "", "invalid loc"},
			{"store", nil, "invalid loc"},
			{"store", 7.5, "invalid loc"},
			{"store", 1e20, "invalid loc"},
			{"store", []string{"eu"}, "invalid loc"},
			{"store=", "eu", "/at/KEY"},
		} {
			r := mpreg.NewRequest()
			where := r.Add("where").AtResult(tc.key, r.Add("echo", tc.value))
			response, err := client.Do(t.Context(), r)
			got := fmt.Sprint(err)
			if err == nil {
				got, err = mpreg.Get[string](response, where)
				testkit.Must(t, err)
			} else if strings.HasPrefix(tc.want, "store=") {
				t.Errorf("key %q, value %v: %v", tc.key, tc.value, err)
			}
			if !strings.Contains(got, tc.want) {
				t.Errorf("key %q, value %#v: got %s, want %s", tc.key, tc.value, got, tc.want)
			}
		}
	})
}

// TestOnlyTheCallerChoosesAShard checks that a shard is not chosen because the previous command has run on its node.
func TestOnlyTheCallerChoosesAShard(t *testing.T) {
	inEachCodec(t, registerStores, func(t *testing.T, c *mpregtest.Cluster, client *mpreg.Client) {
		r := mpreg.NewRequest()
		r.Add("where", r.Add("on1"))
		if _, err := client.Do(t.Context(), r); !errors.Is(err, mpreg.InvalidRequest) {
			t.Errorf("after a command on a shard's node: got %v, want a refusal", err)
		}
		if _, err := client.With(mpreg.Prefer("store=eu")).Call(t.Context(), "where"); !errors.Is(err, mpreg.InvalidRequest) {
			t.Errorf("with a preferred shard: got %v, want a refusal", err)
		}
		if got, err := mpreg.Call[string](t.Context(), client.With(mpreg.OnNode(c.Node(2).Name())), "where"); got != "store=eu" {
			t.Errorf("on the node of one shard: got %q, %v", got, err)
		}
	})
}

func TestNestedNilIsNoEmptyStruct(t *testing.T) {
	type (
		filter struct{ ID int }
		query  struct{ Filter filter }
	)
	const (
		giveOne   mpreg.Def[func(context.Context, bool) (*filter, error)]            = "give.one"
		giveList  mpreg.Def[func(context.Context, bool) ([]*filter, error)]          = "give.list"
		giveMap   mpreg.Def[func(context.Context, bool) (map[string]*filter, error)] = "give.map"
		takeQuery mpreg.Def[func(context.Context, query) error]                      = "take.query"
		takeList  mpreg.Def[func(context.Context, []filter) error]                   = "take.list"
		takeMap   mpreg.Def[func(context.Context, map[string]filter) error]          = "take.map"
	)
	var runs atomic.Int32
	ran := func() error { runs.Add(1); return nil }
	one := func(isNil bool) *filter {
		if isNil {
			return nil
		}
		return &filter{1}
	}
	setup := func(i int, s *mpreg.Server) error {
		return errors.Join(
			s.Register(string(giveOne), func(isNil bool) *filter { return one(isNil && i == 1) }, fmt.Sprint("shard=", i)),
			s.Register(string(giveList), func(isNil bool) []*filter { return []*filter{{1}, one(isNil)} }),
			s.Register(string(giveMap), func(isNil bool) map[string]*filter { return map[string]*filter{"a": one(isNil)} }),
			s.Register(string(takeQuery), func(query) error { return ran() }),
			s.Register(string(takeList), func([]filter) error { return ran() }),
			s.Register(string(takeMap), func(map[string]filter) error { return ran() }))
	}
	graphs := map[string]func(r *mpreg.Request, isNil bool){
		"field": func(r *mpreg.Request, isNil bool) {
			takeQuery.Add(r, query{}).Put("Filter", giveOne.Add(r, isNil).At("shard=1"))
		},
		"list": func(r *mpreg.Request, isNil bool) { takeList.Add(r, giveList.Add(r, isNil)) },
		"map":  func(r *mpreg.Request, isNil bool) { takeMap.Add(r, giveMap.Add(r, isNil)) },
		"fan-out": func(r *mpreg.Request, isNil bool) {
			takeList.Add(r, giveOne.Add(r, isNil).AtEach("shard=*").RequireShards(3))
		},
		"fallback": func(r *mpreg.Request, isNil bool) {
			takeQuery.Add(r, query{}).Put("Filter", giveOne.Add(r, false).At("shard=gone").Optional(0, one(isNil)))
		},
	}
	inEachCodec(t, setup, func(t *testing.T, _ *mpregtest.Cluster, client *mpreg.Client) {
		for name, build := range graphs {
			for _, isNil := range []bool{false, true} {
				r := mpreg.NewRequest()
				build(r, isNil)
				_, err := client.Do(t.Context(), r)
				hasRun, isRefused := runs.Swap(0) > 0, err != nil && strings.Contains(err.Error(), "null")
				if hasRun == isNil || isRefused != isNil {
					t.Errorf("%s, nil %v: has run %v, error %v", name, isNil, hasRun, err)
				}
			}
		}
	})
}

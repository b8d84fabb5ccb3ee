package graphtest

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type account struct {
	Credit   int                 `json:"credit,omitempty"`
	Limits   struct{ Daily int } `json:"limits,omitzero"`
	Cards    []int               `json:"cards,omitempty"`
	Parent   *account            `json:"parent,omitempty"`
	Children []account           `json:"children"`
	Name     string              `json:"name"`
}

const (
	load  mpreg.Def[func(context.Context, int) (*account, error)] = "load"
	price mpreg.Def[func(context.Context, int) (int, error)]      = "price"
	total mpreg.Def[func(context.Context, []int) (int, error)]    = "total"
)

// accounts starts a coordinator, a node that loads accounts, and one that uses them.
func accounts(t *testing.T, keepBytes int64) *mpreg.Client {
	t.Helper()
	c := mpregtest.NewCluster(t, 3, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.KeepBytes = keepBytes }))
	c.Node(1).Server().MustRegister("load", func(credit int) *account {
		if credit < 0 {
			return nil
		}
		return &account{Credit: credit, Children: []account{{Credit: 5}, {}}}
	}, "a", "b")
	c.Node(2).Server().MustRegister("price", func(credit int) int { return 100 - credit })
	c.Node(2).Server().MustRegister("total", func(list []int) int { return 100*len(list) + slices.Max(list) })
	c.WaitConverged()
	return c.Node(0).Client(mpreg.WithoutDiscovery())
}

// TestOmittedFields also checks that only an omitted field is zero, and not one of a value that does not exist.
func TestOmittedFields(t *testing.T) {
	type (
		request = *mpreg.Request
		command = *mpreg.Command
	)
	priceOf := func(credit int, path ...any) func(request) command {
		return func(r request) command { return price.Add(r, load.Add(r, credit).Field(path...)) }
	}
	tests := []struct {
		want  string // the result, or a part of the error
		build func(request) command
	}{
		{"95", priceOf(5, "credit")},
		{"100", priceOf(0, "credit")},
		{"100", priceOf(0, "limits", "Daily")},
		{"100", priceOf(0, "children", 1, "credit")},
		{"has no value", priceOf(0, "children", 2, "credit")},
		{"has no value", priceOf(0, "parent", "credit")},
		{"has no value", priceOf(-1, "credit")},
		{"has no value", priceOf(0, "cards", 0)},
		{"[]", func(r request) command { return price.Add(r, load.Add(r, 0).Field("cards").Each()) }},
		{"[95,100]", func(r request) command { return price.Add(r, load.Add(r, 0).Field("children").Each().Field("credit")) }},
		{"[100,100]", func(r request) command {
			return price.Add(r, load.Add(r, 0).AtEach("*").RequireShards(1).Each().Field("credit"))
		}},
		{"100", func(r request) command {
			return price.Add(r, load.Add(r, 0).AtEach("*").RequireShards(2).Field(1, "credit"))
		}},
		{"[95,100]", func(r request) command {
			return price.Add(r, load.Add(r, 5).AtEach("a", "c").Optional(0, account{}).Each().Field("credit"))
		}},
		{"100", func(r request) command {
			return price.Add(r, load.Add(r, 5).At("c").Optional(0, account{}).Field("credit"))
		}},
		{"[205,200]", func(r request) command {
			a := load.Add(r, 0)
			return total.Add(r, []any{a.Field("credit"), a.Field("children").Each().Field("credit")}).Key(a.Field("credit"))
		}},
		{"100", func(r request) command { // enough consumers to share an index
			a := load.Add(r, 0)
			for range 8 {
				price.Add(r, a.Field("children", 0, "credit")).Key(a.Field("credit"))
			}
			return price.Add(r, a.Field("children", 1, "credit"))
		}},
		{"omitempty", func(r request) command { return price.Add(r, r.Add("load", 0).Field("credit")) }},
		{"omitempty", func(r request) command { return price.Add(r, r.Add("load", 0).Field("cards").Each()) }},
		{"omitempty", func(r request) command {
			return price.Add(r, r.Add("load", 0).Field("children").Each().Field("credit"))
		}},
	}
	for _, keepBytes := range []int64{0, 1} { // with 1, each result stays on its node
		synctest.Test(t, func(t *testing.T) {
			client := accounts(t, keepBytes)
			for i, tt := range tests {
				r := mpreg.NewRequest()
				tt.build(r).Named("last")
				text, err := r.MarshalJSON()
				testkit.Must(t, err)
				parsed, err := mpreg.ParseRequest(text)
				testkit.Must(t, err)
				for format, r := range map[codec.Codec]request{codec.JSON{}: parsed, codec.CBOR{}: r} {
					resp, err := client.With(mpreg.UseCodec(format)).Do(t.Context(), r)
					if err == nil && resp.Results["last"].String() != tt.want || err != nil && !strings.Contains(err.Error(), tt.want) {
						t.Errorf("graph %d in %s, KeepBytes %d: got %v, %v; want %s", i, format.Name(), keepBytes, resp, err, tt.want)
					}
				}
			}
		})
	}
}

// BenchmarkReferencesIntoOneResult reports a time per reference, which must not grow with their number.
func BenchmarkReferencesIntoOneResult(b *testing.B) {
	client := mpregtest.NewCluster(b, 1).Node(0).Server().Client()
	for _, n := range []int{500, 8000} {
		r := mpreg.NewRequest()
		list := r.Add("echo", slices.Repeat([]int{12345}, n))
		for i := range n {
			r.Add("echo", list.Field(i)).Key(list.Field(i))
		}
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			for b.Loop() {
				_, err := client.Do(b.Context(), r)
				testkit.Must(b, err)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*n), "ns/reference")
		})
	}
}

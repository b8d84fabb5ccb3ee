package mpregproto_test

import (
	"iter"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	"github.com/mpreg/mpreg/mpregproto"
	"github.com/mpreg/mpreg/mpregtest"
)

// An exactDecimal relies on its trailing zeros, which makes a sender prefer JSON.
type exactDecimal string

func (d exactDecimal) MarshalJSON() ([]byte, error) { return []byte(d), nil }

func (d *exactDecimal) UnmarshalJSON(data []byte) error {
	*d = exactDecimal(data)
	return nil
}

type pricedItem struct {
	Price exactDecimal
	Item  *shoppb.Item
}

func TestBinaryKeepsUnknownFieldsBesideADecimal(t *testing.T) {
	sent := pricedItem{"1.50", newerItem("a")}
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("mirror", func(p pricedItem) pricedItem { return p })
		node.Server().MustRegister("repeat", func(p pricedItem) iter.Seq2[pricedItem, error] {
			return func(yield func(pricedItem, error) bool) { yield(p, nil) }
		})
		client := node.Client().With(mpreg.UseCodec(mpregproto.Binary{}))
		arrived := map[string]pricedItem{
			"a result":           must(mpreg.Call[pricedItem](t.Context(), client, "mirror", sent)),
			"a collected stream": must(mpreg.Call[[]pricedItem](t.Context(), client, "repeat", sent))[0],
		}
		for item, err := range mpreg.Stream[pricedItem](t.Context(), client, "repeat", sent) {
			arrived["a stream item"] = must(item, err)
		}
		for what, got := range arrived {
			if got.Price != sent.Price || !proto.Equal(got.Item, sent.Item) {
				t.Errorf("%s: got %v, want %v", what, got, sent)
			}
		}
	})
}

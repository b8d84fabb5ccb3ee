package mpreg_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A keptDocument does not copy its input.
type keptDocument struct{ text []byte }

func (d keptDocument) MarshalJSON() ([]byte, error) { return d.text, nil }

func (d *keptDocument) UnmarshalJSON(text []byte) error {
	d.text = text
	return nil
}

// The provider sends these items in JSON, because CBOR would sort their keys.
func TestBoundStreamLeavesKeptItemsAlone(t *testing.T) {
	const documents mpreg.Def[func(context.Context) iter.Seq2[keptDocument, error]] = "documents"
	const count = 300
	text := func(i int) string { return fmt.Sprintf(`{"z":%d,"a":%q}`, i, strings.Repeat("a", 6000)) }
	c := mpregtest.NewCluster(t, 1)
	testkit.Must(t, documents.Register(c.Node(0).Server(), func(context.Context) iter.Seq2[keptDocument, error] {
		return func(yield func(keptDocument, error) bool) {
			for i := range count {
				if !yield(keptDocument{[]byte(text(i))}, nil) {
					return
				}
			}
		}
	}, nil))
	var kept []keptDocument
	for d, err := range documents.Bind(c.Client(), mpreg.UseCodec(codec.CBOR{}))(t.Context()) {
		testkit.Must(t, err)
		kept = append(kept, d)
	}
	for i := range count {
		if string(kept[i].text) != text(i) {
			t.Fatalf("item %d has become %.40q", i, kept[i].text)
		}
	}
}

package mpreg_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestStoredValuesAreStable checks that later requests do not overwrite a Value that a function
// has stored, wherever in its parameters the function received it.
func TestStoredValuesAreStable(t *testing.T) {
	type Entry struct {
		Doc mpreg.Value `json:"doc"`
	}
	type embedded struct{ Entry }
	type pointer struct {
		Doc *mpreg.Value `json:"doc"`
	}
	const calls = 40
	stored := make(chan mpreg.Value, calls)
	bare := func(doc string) any { return doc }
	keyword := func(doc string) any { return mpreg.Kwargs{"doc": doc} }
	object := func(doc string) any { return map[string]string{"doc": doc} }
	s := testkit.Serve(t, mpreg.Config{})

	for _, row := range []struct {
		name string
		fn   any
		arg  func(doc string) any
	}{
		{"positional", func(v mpreg.Value) { stored <- v }, bare},
		{"variadic", func(v ...mpreg.Value) { stored <- v[0] }, bare},
		{"pointer", func(v *mpreg.Value) { stored <- *v }, bare},
		{"field", func(e Entry) { stored <- e.Doc }, object},
		{"map", func(m map[string]mpreg.Value) { stored <- m["doc"] }, object},
		{"keyword", func(e Entry) { stored <- e.Doc }, keyword},
		{"keyword of a pointer", func(e *Entry) { stored <- e.Doc }, keyword},
		{"embedded keyword", func(e embedded) { stored <- e.Doc }, keyword},
		{"pointer keyword", func(e pointer) { stored <- *e.Doc }, keyword},
	} {
		s.MustRegister(row.name, row.fn)
		for _, enc := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
			t.Run(row.name+"/"+enc.Name(), func(t *testing.T) {
				c := testkit.Connect(t, s.URL(), mpreg.WithCodec(enc))
				var values []mpreg.Value
				for i := range calls {
					_, err := c.Call(t.Context(), row.name, row.arg(fmt.Sprintf("document %02d", i)))
					testkit.Must(t, err)
					values = append(values, <-stored)
				}
				for i, v := range values {
					var got string
					if err := v.Decode(&got); err != nil || got != fmt.Sprintf("document %02d", i) {
						t.Fatalf("document %02d is now %q (%v)", i, got, err)
					}
				}
			})
		}
	}
}

// TestCancelDuringNestedWorkerCall cancels a worker's call just as its nested call returns. The
// cancellation must not reach the request that reuses the nested call's memory.
func TestCancelDuringNestedWorkerCall(t *testing.T) {
	s := testkit.Serve(t, mpreg.Config{})
	cancels := make(chan context.CancelFunc, 1)
	s.MustRegister("cancel", func() { (<-cancels)() })
	s.MustRegister("cancel with context", func(context.Context) { (<-cancels)() })
	s.MustRegister("double", func(n int) int { return 2 * n })
	other := testkit.Connect(t, s.URL())

	worker := testkit.Dial(t, s.URL(), websocket.Dialer{})
	next := func(role string) (u string) {
		for {
			var m struct{ Role, U string }
			testkit.Must(t, json.Unmarshal([]byte(worker.Next()), &m))
			if m.Role == role {
				return m.U
			}
		}
	}
	worker.Send(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"report"}]}}`)
	worker.Next()

	for i := range 300 {
		ctx, cancel := context.WithCancel(t.Context())
		cancels <- cancel
		report := testkit.Later(func() (mpreg.Value, error) { return s.Client().Call(ctx, "report") })
		worker.Send(fmt.Sprintf(`{"role":"rpc","u":"n%d","on_behalf_of":%q,"cmds":[{"name":"a","fun":%q}]}`,
			i, next("internal-rpc"), []string{"cancel", "cancel with context"}[i%2]))
		if e := testkit.AsError(t, testkit.Within(t, "the canceled call", report).Err); e.Code != mpreg.Canceled {
			t.Fatalf("canceled call %d: %v", i, e)
		}
		if got, err := mpreg.Call[int](t.Context(), other, "double", i); err != nil || got != 2*i {
			t.Fatalf("call %d of another client = %d, %v", i, got, err)
		}
	}
}

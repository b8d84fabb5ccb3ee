package mpregproto_test

import (
	"context"
	"encoding/json"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/newpb"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
	"github.com/mpreg/mpreg/mpregproto"
	"github.com/mpreg/mpreg/mpregtest"
)

// An outcome is what happens to a message with one codec.
type outcome struct {
	arrives string // in JSON, or "error"
	def     bool   // Def.Check reports the change
	saved   bool   // the comparison with a saved description does
}

// crosses checks the outcomes of sending a message to a program that has the type R for it. If inResult is set, the sender
// is the function.
func crosses[S, R proto.Message](t *testing.T, c *mpregtest.Cluster, name string, inResult bool, sent S, byName, binary outcome) {
	server := c.Node(0).Server()
	var received R
	var before mpreg.Registry
	take := mpreg.Def[func(context.Context, S) error](name)
	give := mpreg.Def[func(context.Context) (R, error)](name)
	if inResult {
		server.MustRegister(name, func() S { return sent })
		must(0, before.Register(name, func() (m R) { return m }))
	} else {
		server.MustRegister(name, func(m R) { received = m })
		must(0, before.Register(name, func(S) {}))
	}
	for cdc, want := range map[codec.Codec]outcome{codec.JSON{}: byName, codec.CBOR{}: byName, mpregproto.Binary{}: binary} {
		client := server.Client().With(mpreg.UseCodec(cdc))
		got := outcome{arrives: "error"}
		var err error
		if inResult {
			received, err = give.Bind(client)(t.Context())
			got.def = give.Check(t.Context(), client) != nil
		} else {
			err = take.Bind(client)(t.Context(), sent)
			got.def = take.Check(t.Context(), client) != nil
		}
		if err == nil {
			got.arrives = must(codec.Encode(codec.JSON{}, received)).String()
		}
		saved := must(contract.FromDescription(description(before.Describe(name)[0]), nil))
		if cdc == (mpregproto.Binary{}) {
			saved.UseBinary()
		} else {
			want.saved = want.saved || binary.saved // unknown callers may use either
		}
		got.saved = len(saved.Compare(description(must(mpreg.Call[[]any](t.Context(), client, "mpreg.describe", name))[0])).Differences) > 0
		if got != want {
			t.Errorf("%s in %s: got %+v, want %+v", name, cdc.Name(), got, want)
		}
	}
}

func description(d any) *contract.Description {
	out := new(contract.Description)
	return must(out, json.Unmarshal(must(json.Marshal(d)), out))
}

// TestEvolution is the table in the protobuf guide. The function has the new version of each message.
func TestEvolution(t *testing.T) {
	c := mpregtest.NewCluster(t, 1)
	safe := func(arrives string) outcome { return outcome{arrives, false, false} }
	reported := func(arrives string) outcome { return outcome{arrives, true, true} }
	crosses[*oldpb.Renamed, *newpb.Renamed](t, c, "renamed", false, &oldpb.Renamed{Id: 1, User: "a"},
		reported(`{"customer":"","id":1}`), safe(`{"customer":"a","id":1}`))
	crosses[*newpb.Renamed, *oldpb.Renamed](t, c, "renamed-result", true, &newpb.Renamed{Id: 1, Customer: "a"},
		reported(`{"id":1,"user":""}`), safe(`{"id":1,"user":"a"}`))
	crosses[*oldpb.Added, *newpb.Added](t, c, "added", false, &oldpb.Added{Id: 1}, safe(`{"id":1,"note":""}`), safe(`{"id":1,"note":""}`))
	crosses[*newpb.Added, *oldpb.Added](t, c, "added-result", true, &newpb.Added{Id: 1, Note: "a"}, safe(`{"id":1}`), safe(`{"id":1}`))
	crosses[*oldpb.Removed, *newpb.Removed](t, c, "removed", false, &oldpb.Removed{Id: 1, Note: "a"},
		outcome{`{"id":1}`, false, true}, outcome{`{"id":1}`, false, true})
	crosses[*oldpb.Renumbered, *newpb.Renumbered](t, c, "renumbered", false, &oldpb.Renumbered{Id: 1, Note: "a"},
		safe(`{"id":1,"note":"a"}`), reported(`{"id":1,"note":""}`))
	crosses[*oldpb.Widened, *newpb.Widened](t, c, "widened", false, &oldpb.Widened{Id: -1}, safe(`{"id":-1}`), safe(`{"id":-1}`))
	crosses[*newpb.Widened, *oldpb.Widened](t, c, "widened-result", true, &newpb.Widened{Id: 1 << 32}, reported("error"), reported(`{"id":0}`))
	crosses[*oldpb.Zigzag, *newpb.Zigzag](t, c, "zigzag", false, &oldpb.Zigzag{Id: 1}, safe(`{"id":1}`), reported(`{"id":-1}`))
	crosses[*oldpb.Repeated, *newpb.Repeated](t, c, "repeated", false, &oldpb.Repeated{Note: "a"}, reported("error"), safe(`{"note":["a"]}`))
	crosses[*oldpb.Joined, *newpb.Joined](t, c, "joined", false, &oldpb.Joined{Id: 1, Note: "a"}, reported("error"), reported(`{"note":"a"}`))
	crosses[*newpb.NewValue, *oldpb.NewValue](t, c, "value", true, &newpb.NewValue{State: 1}, reported("error"), safe(`{"state":1}`))
	crosses[*oldpb.RenamedValue, *newpb.RenamedValue](t, c, "renamed-value", false, &oldpb.RenamedValue{State: 1},
		reported("error"), safe(`{"state":"SETTLED"}`))
}

// A stored baseline lists no fields where a message contains itself.
func TestBaselineOfRecursiveMessage(t *testing.T) {
	var r mpreg.Registry
	must(0, r.Register("f", func(m *descriptorpb.DescriptorProto) *descriptorpb.DescriptorProto { return m }))
	current := description(r.Describe("f")[0])
	for _, kind := range []string{"", `,"x-protobuf-type":"message"`} {
		schema := json.RawMessage(`{"type":["null","object"],"properties":{"nested_type":{"type":"array","items":` +
			`{"type":"object","title":"google.protobuf.DescriptorProto"` + kind + `}}}}`)
		stored := &contract.Description{Params: []json.RawMessage{schema}, Result: schema}
		if got := must(contract.FromDescription(stored, nil)).Compare(current).Differences; got != nil {
			t.Errorf("got %q", got)
		}
	}
}

package releasetest_test

import (
	"iter"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/typepb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/newpb"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/mpregproto"
)

// beside starts today's node "new-1" with the given functions, and waits until it and the released node can route
// calls to each other.
func beside(t *testing.T, released *node, functions map[string]any) *mpreg.Server {
	t.Helper()
	s := nodetest.NewServer(t, mpreg.Config{Name: "new-1", Peers: []string{released.url}})
	s.MustRegister("present", func() {})
	for name, fn := range functions {
		s.MustRegister(name, fn)
	}
	nodetest.Run(t, s)
	for url, function := range map[string]string{released.url: "present", s.URL(): "seen"} {
		_, err := quietClient(t, url).With(mpreg.WaitForRoute()).Call(t.Context(), function)
		testkit.Must(t, err)
	}
	return s
}

// quietClient returns a client that sends every call to the node at url.
func quietClient(t *testing.T, url string) *mpreg.Client {
	t.Helper()
	return nodetest.Connect(t, url, mpreg.WithLogger(slog.New(slog.DiscardHandler)), mpreg.WithoutDiscovery(), mpreg.Timeout(patience))
}

func binaryClient(t *testing.T, url string) *mpreg.Client {
	t.Helper()
	return quietClient(t, url).With(mpreg.UseCodec(mpregproto.Binary{}))
}

func wantMissingCodec(t *testing.T, what string, err error) {
	t.Helper()
	e := nodetest.AsError(t, err)
	recognized := wire.LacksDecoder(&rpcerr.Error{Message: e.Message}) && strings.Contains(e.Message, `"cbor+protobuf"`)
	if e.Code != mpreg.InvalidArgument || e.Executed != mpreg.ExecutedNo || !recognized {
		t.Errorf("%s: got %v with executed=%v, want a missing codec", what, err, e.Executed)
	}
}

// TestBinaryCodec checks that a released node that lacks the binary codec says so and runs nothing, that its calls go
// to a provider that has the codec, and that it relays them.
func TestBinaryCodec(t *testing.T) {
	field := &typepb.Field{JsonName: "a"}
	field.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 7))
	eachCommit(t, []string{firstRelease, secondRelease, thirdRelease}, func(t *testing.T, old, _ *version) {
		released := serve(t, old, "old-1", settings{})
		today := beside(t, released, map[string]any{
			"add":    func(a, b int) int { return a + b },
			"mirror": func(f *typepb.Field) *typepb.Field { return f },
		})
		toReleased := binaryClient(t, released.url)
		toToday := binaryClient(t, today.URL())
		for entry, client := range map[string]*mpreg.Client{"old-1": toReleased, "new-1": toToday} {
			_, err := client.Call(t.Context(), "tick", field)
			wantMissingCodec(t, "a call through "+entry, err)
		}

		r := mpreg.NewRequest()
		r.Add("add", r.Add("tick"), r.Add("mirror", field).Field("number"))
		_, err := toReleased.Do(t.Context(), r)
		wantMissingCodec(t, "a graph", err)
		if ticks, err := mpreg.Call[int](t.Context(), quietClient(t, released.url), "tick"); ticks != 1 || err != nil {
			t.Errorf("tick returned %d, %v; want its first call", ticks, err)
		}

		if sum, err := mpreg.Call[int](t.Context(), toToday.With(mpreg.Prefer("old-1")), "add", 1, 2); sum != 3 || err != nil {
			t.Errorf("with another provider: got %d, %v", sum, err)
		}
		if got, err := mpreg.Call[*typepb.Field](t.Context(), toReleased, "mirror", field); !proto.Equal(got, field) || err != nil {
			t.Errorf("through a released relay: got %v, %v", got, err)
		}
	})
}

// TestBinaryCodecAcrossVersions checks that a release with the binary codec runs and relays its calls.
func TestBinaryCodecAcrossVersions(t *testing.T) {
	field := &typepb.Field{JsonName: "a", Number: 3}
	eachReleaseSince(t, fourthRelease, func(t *testing.T, old, _ *version) {
		released := serve(t, old, "old-1", settings{})
		today := beside(t, released, map[string]any{"mirror": func(f *typepb.Field) *typepb.Field { return f }})
		for _, url := range []string{released.url, today.URL()} {
			client := binaryClient(t, url)
			if name, err := mpreg.Call[string](t.Context(), client, "field_name", field); name != "a" || err != nil {
				t.Errorf("a released function through %s: got %q, %v", url, name, err)
			}
			if n, err := mpreg.Call[int](t.Context(), client, "count_fields", slices.Values([]*typepb.Field{field, field})); n != 2 || err != nil {
				t.Errorf("an input stream through %s: got %d, %v", url, n, err)
			}
			if got, err := mpreg.Call[*typepb.Field](t.Context(), client, "mirror", field); !proto.Equal(got, field) || err != nil {
				t.Errorf("today's function through %s: got %v, %v", url, got, err)
			}
		}
	})
}

// TestBinaryInputStream checks that a node without the codec does not start a function whose only argument is a stream
// of binary items.
func TestBinaryInputStream(t *testing.T) {
	fields := func(yield func(*typepb.Field, error) bool) { yield(&typepb.Field{}, nil) }
	count := func(in iter.Seq2[*typepb.Field, error]) (n int, err error) {
		for _, err = range in {
			n++
		}
		return n, err
	}
	eachCommit(t, []string{thirdRelease}, func(t *testing.T, old, _ *version) {
		released := serve(t, old, "old-1", settings{})
		today := beside(t, released, map[string]any{
			"count_fields": count,
			"count_after":  func(_ string, in iter.Seq2[*typepb.Field, error]) (int, error) { return count(in) },
		})
		toReleased := binaryClient(t, released.url)
		toToday := binaryClient(t, today.URL())
		for entry, client := range map[string]*mpreg.Client{"old-1": toReleased, "new-1": toToday} {
			_, err := client.With(mpreg.At("old-1")).Call(t.Context(), "count_fields", fields)
			wantMissingCodec(t, "a call through "+entry, err)
		}
		if n, err := mpreg.Call[int](t.Context(), toToday.With(mpreg.Prefer("old-1")), "count_fields", fields); n != 1 || err != nil {
			t.Errorf("with another provider: got %d, %v", n, err)
		}
		if n, err := mpreg.Call[int](t.Context(), toReleased, "count_after", "a", fields); n != 1 || err != nil {
			t.Errorf("through a released relay: got %d, %v", n, err)
		}
	})
}

// TestCheckBinary checks that "mpreg check" compares messages by name, and with --binary by number, whichever version
// of the CLI saved their description.
func TestCheckBinary(t *testing.T) {
	eachReleaseSince(t, thirdRelease, func(t *testing.T, old, today *version) {
		before := nodetest.Serve(t, mpreg.Config{Name: "node"})
		before.MustRegister("renamed", func(*oldpb.Renamed) {})
		before.MustRegister("renumbered", func(*oldpb.Renumbered) {})
		after := nodetest.Serve(t, mpreg.Config{Name: "node"})
		after.MustRegister("renamed", func(*newpb.Renamed) {})
		after.MustRegister("renumbered", func(*newpb.Renumbered) {})
		for _, saver := range []*version{old, today} {
			file := filepath.Join(t.TempDir(), "functions.json")
			script{t, saver, before.URL()}.output("check", "--save", file)
			for flag, want := range map[string]string{
				"--binary=false": "renamed on node node: args[0].user: ",
				"--binary":       "renumbered on node node: args[0].note: ",
			} {
				out, stderr, status := script{t, today, after.URL()}.command("", "check", file, flag)
				if status != 1 || !strings.HasPrefix(out, want) || stderr != "mpreg: found 1 breaking change\n" {
					t.Errorf("%s file, %s: status %d, printed %q and %q, want only %q", saver.name, flag, status, out, stderr, want)
				}
			}
		}
	})
}

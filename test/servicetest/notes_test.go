package servicetest

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/typepb"

	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type notebook struct{ followed int }

func (*notebook) Mirror(_ context.Context, note *typepb.EnumValue, fail bool) (*typepb.EnumValue, error) {
	if fail {
		return note, errLost
	}
	return note, nil
}

func (*notebook) Touch(_ context.Context, note *typepb.EnumValue) error {
	note.Number++
	return nil
}

func (*notebook) Repeat(_ context.Context, note *typepb.EnumValue) iter.Seq2[*typepb.EnumValue, error] {
	return func(yield func(*typepb.EnumValue, error) bool) { yield(note, nil) }
}

func (n *notebook) Follow(ctx context.Context, note *typepb.EnumValue) (iter.Seq2[*typepb.EnumValue, error], error) {
	if n.followed++; note.GetNumber() == 0 {
		return nil, errLost
	}
	return n.Repeat(ctx, note), nil
}

func serveNotes(t *testing.T) (*notebook, Notes) {
	t.Helper()
	node, impl := mpregtest.NewCluster(t, 1).Node(0), new(notebook)
	testkit.Must(t, RegisterNotes(node.Server(), impl))
	return impl, NotesClient{exact.Via(node.Client())}
}

func noteWithUnknownField(id int32) *typepb.EnumValue {
	note := &typepb.EnumValue{Number: id}
	note.ProtoReflect().SetUnknown([]byte{0x78, 1})
	return note
}

func TestMessagesKeepUnknownFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, notes := serveNotes(t)
		ctx, want, got := t.Context(), noteWithUnknownField(2), map[string]*typepb.EnumValue{}
		got["result"], _ = notes.Mirror(ctx, want, false)
		got["result with an error"], _ = notes.Mirror(ctx, want, true)
		got["changed argument"] = noteWithUnknownField(1)
		testkit.Must(t, notes.Touch(ctx, got["changed argument"]))
		followed, err := notes.Follow(ctx, want)
		testkit.Must(t, err)
		for path, items := range map[string]iter.Seq2[*typepb.EnumValue, error]{"lazy stream": notes.Repeat(ctx, want), "stream": followed} {
			got[path] = nil
			for item := range items {
				got[path] = item
			}
		}
		for path, note := range got {
			if !proto.Equal(note, want) {
				t.Errorf("%s: got %v, want %v", path, note, want)
			}
		}
	})
}

func TestStreamMethodRunsAtTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		impl, notes := serveNotes(t)
		if items, err := notes.Follow(t.Context(), new(typepb.EnumValue)); items != nil || !errors.Is(err, errLost) {
			t.Errorf("got a stream: %t, and %v; want only %v", items != nil, err, errLost)
		}
		_, err := notes.Follow(t.Context(), &typepb.EnumValue{Number: 1})
		if synctest.Wait(); err != nil || impl.followed != 2 {
			t.Errorf("without a loop: got %v after %d runs, want no error after 2", err, impl.followed)
		}
	})
}

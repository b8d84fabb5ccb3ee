package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// newMap returns a command that calls a function for each element of the result of list.
func newMap(name, function, list string) wire.Command {
	c := newCommand(name, function, list)
	c.Options = &wire.CommandOptions{ForEach: []string{"/args/0"}}
	return c
}

// plainCodec is a custom codec that does not know codec.Value.
type plainCodec struct{ codec.Codec }

func (plainCodec) Name() string { return "plain" }

func (c plainCodec) Append(dst []byte, v any) ([]byte, error) {
	if _, ok := v.([]codec.Value); ok {
		return dst, fmt.Errorf("cannot encode %T", v)
	}
	return c.Codec.Append(dst, v)
}

func TestGatherInCustomCodec(t *testing.T) {
	eng, rec := newEngine(t), new(recorder)
	register(t, eng, "list", func() []int { return []int{1, 2} })
	register(t, eng, "double", func(n int) int { return 2 * n })
	r := newRequest(newCommand("l", "list"), newMap("m", "double", "l"))
	e, err := eng.Prepare(ClientOrigin("peer", anonymous, nil), r, plainCodec{codec.JSON{}}, new(Memory))
	if err != nil {
		t.Fatal(err)
	}
	rec.run(t.Context(), e)
	rec.wantResults(t, "m=[2,4]")
}

func TestRepeatedPatternIsMissingOnce(t *testing.T) {
	c := newCommand("c", "f")
	c.Options = &wire.CommandOptions{FanOut: []string{"a*", "b*", "a*"}, Optional: new(wire.Optional)}
	r, eng, rec := newRequest(c), newEngine(t), new(recorder)
	r.Node = eng.node.ID
	rec.run(t.Context(), prepare(t, eng, r))
	rec.wantResults(t, "c=[]")
	if got := rec.response.LeftOut; len(got) != 2 || got[0].Loc != "a*" || got[1].Loc != "b*" {
		t.Errorf("left out %v, want a* and b*", got)
	}
}

func TestRejectedFanOutUsesNoElements(t *testing.T) {
	eng, rec := newEngine(t), new(recorder)
	eng.node.Config.MaxParallel = 1
	register(t, eng, "one", func() []int { return []int{1} })
	register(t, eng, "two", func() []int { return []int{1, 2} })
	register(t, eng, "double", func(n int) int { return 2 * n })
	wide := newMap("wide", "double", "two")
	wide.Options.Optional = new(wire.Optional)
	e := prepare(t, eng, newRequest(newCommand("two", "two"), wide, newCommand("one", "one"), newMap("narrow", "double", "one")))
	e.graph.elements.Store(wire.MaxElements - 1)
	rec.run(t.Context(), e)
	rec.wantResults(t, "wide=[]", "narrow=[2]")
}

func TestLevelsDescribeLeases(t *testing.T) {
	eng, rec := newEngine(t), new(recorder)
	eng.node.Config.KeepBytes = 10
	eng.results.Open()
	t.Cleanup(func() { _ = eng.results.Close() })
	register(t, eng, "large", func() string { return strings.Repeat("x", 98) })
	register(t, eng, "length", func(s string) int { return len(s) })
	r := newRequest(newCommand("a", "large"), newCommand("b", "length", "a"))
	r.ReturnIntermediate = true
	rec.run(t.Context(), prepare(t, eng, r))
	rec.wantResults(t, "b=98")
	if got, want := rec.response.Intermediate[0].Results["a"].String(), `{"node":"`+eng.node.ID+`","size":100}`; got != want {
		t.Errorf("a = %s, want %s", got, want)
	}
}

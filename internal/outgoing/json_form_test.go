package outgoing_test

import (
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/outgoing"
	"github.com/mpreg/mpreg/internal/testkit"
)

// Counter has CBOR methods, which the types that embed it inherit.
type Counter struct{ N int }

func (c Counter) MarshalCBOR() ([]byte, error)     { return codec.CBOR{}.Append(nil, c.N) }
func (c *Counter) UnmarshalCBOR(data []byte) error { return codec.CBOR{}.Decode(data, &c.N) }

// Lenient is like Counter, but accepts any data.
type Lenient struct{ N int }

func (l Lenient) MarshalCBOR() ([]byte, error) { return codec.CBOR{}.Append(nil, l.N) }

func (l *Lenient) UnmarshalCBOR(data []byte) error {
	_ = codec.CBOR{}.Decode(data, &l.N)
	return nil
}

// besideBytes returns a struct with x and bytes that need CBOR.
func besideBytes[T any](x T) any {
	return struct {
		Part T
		Scan any
	}{x, []byte{1}}
}

func TestPartThatNeedsJSONTravelsBesideBytes(t *testing.T) {
	type noted struct {
		Counter
		Note string
	}
	for _, test := range []struct {
		sent    any
		untyped map[string]any
	}{
		{besideBytes(quotedID{5}), map[string]any{"ID": "5"}},
		{besideBytes(noted{Counter{1}, "x"}), map[string]any{"N": int64(1), "Note": "x"}},
		{besideBytes(map[fixedPoint]int{200: 2, 255: 3}), map[string]any{"200": int64(2), "255": int64(3)}},
	} {
		v, err := outgoing.Encode(codec.CBOR{}, test.sent, outgoing.Final)
		testkit.Must(t, err)
		typed := reflect.New(reflect.TypeOf(test.sent))
		if err := v.DecodeArgument(typed.Interface()); err != nil || !reflect.DeepEqual(typed.Elem().Interface(), test.sent) {
			t.Errorf("got %v and error %v, want %v", typed.Elem(), err, test.sent)
		}
		want := map[string]any{"Part": test.untyped, "Scan": []byte{1}}
		if got, err := v.Any(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("an any got %v and error %v, want %v", got, err, want)
		}
	}
}

func TestInheritedMethodMustNotDropFieldsSilently(t *testing.T) {
	type noted struct {
		Lenient
		Note string
	}
	if v, err := outgoing.Encode(codec.CBOR{}, besideBytes(noted{Lenient{1}, "x"}), outgoing.Final); err == nil {
		t.Errorf("got %s, want an error", v)
	}
}

// A tagSet must be made by its constructor, so decoding into a zero one panics.
type tagSet struct{ Tags map[string]bool }

func (s *tagSet) UnmarshalJSON([]byte) error {
	s.Tags["decoded"] = true
	return nil
}

func TestSenderSurvivesAMethodThatPanicsOnAZeroReceiver(t *testing.T) {
	type article struct {
		Price fixedPoint
		Set   tagSet
	}
	v, err := outgoing.Encode(codec.CBOR{}, besideBytes(article{250, tagSet{map[string]bool{"new": true}}}), outgoing.Final)
	testkit.Must(t, err)
	const want = `{"Price":2.50,"Set":{"Tags":{"new":true}}}`
	if got, _ := v.Get("Part"); got.String() != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

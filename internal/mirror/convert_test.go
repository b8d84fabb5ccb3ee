package mirror_test

import (
	"errors"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/mirror"
)

func fromMirror[T, M any](t *testing.T, m M) (v T, err error) {
	t.Helper()
	err = planFor[T, M](t).FromMirror(reflect.ValueOf(&v).Elem(), reflect.ValueOf(&m).Elem())
	return v, err
}

func wantValue[T any](t *testing.T, what string, got T, err error, want T) {
	t.Helper()
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v and %v, want %+v", what, got, err, want)
	}
}

// A counter is comparable, and has only binary methods. Its decoder adds to what it has.
type counter struct{ n int8 }

var errNegative = errors.New("negative")

func (c counter) MarshalBinary() ([]byte, error) {
	if c.n < 0 {
		return nil, errNegative
	}
	return []byte{byte(c.n)}, nil
}

func (c *counter) UnmarshalBinary(data []byte) error {
	c.n += int8(data[0])
	return nil
}

// A level loses its zero value and its sign.
type level struct{ n int }

func (l level) MarshalText() ([]byte, error) { return []byte(strconv.Itoa(max(l.n, 1))), nil }

func (l *level) UnmarshalText(text []byte) (err error) {
	l.n, err = strconv.Atoi(string(text))
	return err
}

// A word loses its case, which its method Equal ignores, and all but three letters.
type word struct{ text string }

func (w word) MarshalText() ([]byte, error) {
	return []byte(strings.ToLower(w.text[:min(len(w.text), 3)])), nil
}

func (w *word) UnmarshalText(text []byte) error {
	w.text = string(text)
	return nil
}

func (w word) Equal(other word) bool { return strings.EqualFold(w.text, other.text) }

// A trail refers to its own type, and loses its children. Its methods Equal and Cmp are not comparisons.
type trail struct{ children []trail }

func (trail) MarshalText() ([]byte, error) { return []byte("trail"), nil }
func (*trail) UnmarshalText([]byte) error  { return nil }
func (trail) Equal() bool                  { return true }
func (trail) Cmp(trail)                    {}

// A fingerprint is an array that encodes itself.
type fingerprint [1]byte

func (f fingerprint) MarshalText() ([]byte, error) { return []byte("masked"), nil }
func (f *fingerprint) UnmarshalText([]byte) error  { return nil }

func errorOf[T any](_ T, err error) error { return err }

func TestLossesOfMarshalMethods(t *testing.T) {
	type (
		settings struct{ Level level }
		required struct {
			Level level `json:"level"`
		}
		optional struct {
			Level level `json:"level,omitzero"`
		}
	)
	for name, c := range map[string]struct {
		err     error
		refused bool
	}{
		"equal by its method":      {errorOf(toMirror[word](t, word{"ABC"})), false},
		"unequal by its method":    {errorOf(toMirror[word](t, word{"abcd"})), true},
		"recursive and preserved":  {errorOf(toMirror[trail](t, trail{})), false},
		"recursive and lost":       {errorOf(toMirror[trail](t, trail{[]trail{{}}})), true},
		"behind a pointer":         {errorOf(toMirror[*trail](t, &trail{[]trail{{}}})), true},
		"array":                    {errorOf(toMirror[fingerprint](t, fingerprint{1})), true},
		"key":                      {errorOf(toMirror[map[level]int](t, map[level]int{{-1}: 1})), true},
		"zero value that is sent":  {errorOf(toMirror[required](t, settings{})), true},
		"zero value that is not":   {errorOf(toMirror[optional](t, settings{})), false},
		"value that has been sent": {errorOf(fromMirror[level](t, level{})), false},
	} {
		if c.refused != (c.err != nil) || c.refused && !strings.Contains(c.err.Error(), "do not preserve") {
			t.Errorf("%s: got %v, want a refusal: %t", name, c.err, c.refused)
		}
	}
	if _, err := toMirror[[]byte](t, counter{-1}); !errors.Is(err, errNegative) {
		t.Errorf("got %v, want the error of MarshalBinary", err)
	}

	// The entries of a map pass through one variable, so a skipped field could keep the value of another entry.
	m := optional{level{2}}
	err := planFor[settings, optional](t).ToMirror(reflect.ValueOf(&m).Elem(), reflect.ValueOf(settings{}))
	wantValue(t, "an omitted field", m, err, optional{})
}

func TestBinaryValuesAreDecodedFromZero(t *testing.T) {
	got, err := fromMirror[map[string]counter](t, map[string][]byte{"a": {1}, "b": {2}, "omitted": nil})
	wantValue(t, "counters", got, err, map[string]counter{"a": {1}, "b": {2}, "omitted": {}})
}

func TestUndecodableValuesAreErrors(t *testing.T) {
	invalid := []byte("%")
	if _, err := planFor[url.URL, []byte](t).Watch(reflect.ValueOf(new(url.URL)).Elem(), reflect.ValueOf(invalid)); err == nil {
		t.Error("Watch accepted an invalid URL")
	}
	type (
		link       struct{ URL url.URL }
		linkMirror struct{ URL []byte }
	)
	if err := apply(t, []link{}, []linkMirror{{invalid}}, mirror.Path{}); err == nil {
		t.Error("Apply accepted a new list with an invalid URL")
	}
}

func TestContentOfAny(t *testing.T) {
	for _, content := range []any{[]any(nil), map[string]any(nil), []byte{1}} {
		if _, err := toMirror[any](t, content); err == nil {
			t.Errorf("%#v was sent, but would not arrive as such", content)
		}
	}
	got, err := fromMirror[any, any](t, []byte{1})
	wantValue[any](t, "bytes from another caller", got, err, []byte{1})
}

func TestPrefixOfItsOwnListIsNoCycle(t *testing.T) {
	list := []any{"a", nil}
	list[1] = list[:1]
	got, err := toMirror[any, any](t, []any{list})
	wantValue[any](t, "the list", got, err, []any{[]any{"a", []any{"a"}}})
}

// With spare capacity, two slices that the caller appends to the result would overwrite each other.
func TestNewSlicesHaveNoSpareCapacity(t *testing.T) {
	for n := range 40 { // the allocator rounds up only some sizes
		if got, err := fromMirror[[]item](t, make([]itemMirror, n)); err != nil || cap(got) != n {
			t.Errorf("got the capacity %d and %v, want %d", cap(got), err, n)
		}
	}
}

// Otherwise the error about a deep value would name thousands of fields.
func TestErrorNamesOnlyTheInnermostField(t *testing.T) {
	first, last := chain(10)
	last.Next = []*node{first}
	if _, err := toMirror[*nodeMirror](t, first); err == nil || strings.Count(err.Error(), "field Next") != 1 {
		t.Errorf("got %v, want an error that names one field", err)
	}
}

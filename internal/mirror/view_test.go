package mirror_test

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
)

// An amount writes its text as JSON, so it can be a string, as a decimal usually is, or a number.
type amount struct{ text *string }

func (a amount) MarshalJSON() ([]byte, error) {
	if a.text == nil {
		return []byte("null"), nil
	}
	return []byte(*a.text), nil
}

func (a *amount) UnmarshalJSON(text []byte) error {
	if string(text) != "null" {
		a.text = new(string(text))
	}
	return nil
}

// A digit loses all but the last digit of its number.
type digit struct{ n int }

func (d digit) MarshalText() ([]byte, error) { return []byte(strconv.Itoa(d.n % 10)), nil }

func (d *digit) UnmarshalText(text []byte) (err error) {
	d.n, err = strconv.Atoi(string(text))
	return err
}

type (
	cached struct {
		N     int
		Cache string `mpreg:"-"`
	}
	cachedMirror struct {
		N int `json:"n"`
	}
	model struct {
		Local   int `mpreg:"-"`
		ID      ulid.ULID
		Price   amount
		Digit   digit
		Name    masked
		Number  json.Number
		At      time.Time
		Link    url.URL
		Extra   any
		Grid    [2][]masked
		ByID    map[ulid.ULID]*model
		ByDigit map[digit]int
		ByName  map[masked]masked
		Hosts   *[]netip.Addr
		Prices  *[]amount
		Cached  cached
		Links   [1]url.URL
	}
	modelMirror struct {
		ID      ulid.ULID                  `json:"id"`
		Price   amount                     `json:"price"`
		Digit   digit                      `json:"digit"`
		Name    string                     `json:"name"`
		Number  string                     `json:"number"`
		At      time.Time                  `json:"at"`
		Link    []byte                     `json:"link"`
		Extra   any                        `json:"extra"`
		Grid    [2][]string                `json:"grid"`
		ByID    map[ulid.ULID]*modelMirror `json:"by_id"`
		ByDigit map[digit]int              `json:"by_digit"`
		ByName  map[string]string          `json:"by_name"`
		Hosts   *struct {
			Value []netip.Addr `json:"value"`
		} `json:"hosts"`
		Prices *struct {
			Value []amount `json:"value"`
		} `json:"prices"`
		Cached cachedMirror `json:"cached,omitzero"`
		Links  [1][]byte    `json:"links,omitzero"`
	}
)

func viewed(t *testing.T, v *model) *mirrorhook.Viewed {
	t.Helper()
	return &mirrorhook.Viewed{View: planFor[model, modelMirror](t).View(), Value: reflect.ValueOf(v).Elem()}
}

// One field that a view declined would send each call of a real model through the slower copy.
func TestViewCoversRealModels(t *testing.T) {
	want := model{
		ID: ulid.ULID{1}, Price: amount{new(`"12.50"`)}, Digit: digit{7}, Name: "ada", Number: "1e3", At: time.Unix(1, 2).UTC(),
		Link: url.URL{Scheme: "https", User: url.User("ada"), Host: "example.com"}, Extra: map[string]any{"a": []any{int64(1), 1.0, nil}},
		Grid: [2][]masked{{"a"}}, ByID: map[ulid.ULID]*model{{2}: {Name: "bob"}}, ByDigit: map[digit]int{{3}: 4},
		ByName: map[masked]masked{"a": "b"}, Hosts: &[]netip.Addr{netip.IPv6Loopback()},
	}
	sent := want
	sent.Local, sent.Cached.Cache = 1, "stays"
	m, err := toMirror[modelMirror](t, sent)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []codec.Codec{codec.CBOR{}, codec.JSON{}} {
		direct, err := c.Append(nil, viewed(t, &sent))
		if copied, _ := c.Append(nil, m); err != nil || !bytes.Equal(direct, copied) {
			t.Fatalf("%s: got %q, %v, want %q", c.Name(), direct, err, copied)
		}
		var got model
		if err := codec.Raw(c, direct).DecodeResult(viewed(t, &got)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", c.Name(), got, err, want)
		}
	}
}

// A lazy writes to itself when it is marshaled.
type lazy struct{ cache *string }

func (l *lazy) MarshalText() ([]byte, error) {
	l.cache = new("text")
	return []byte(*l.cache), nil
}

func (l *lazy) IsZero() bool {
	l.cache = new("asked")
	return false
}

func (*lazy) UnmarshalText([]byte) error { return nil }

// Goroutines may share an argument. What a pointer points to must not be copied, because it may have a lock.
func TestViewRunsMethodsOnACopyUnlessItHasAPointer(t *testing.T) {
	type lazies struct {
		Value   lazy `json:",omitzero"`
		Pointer *lazy
	}
	type laziesMirror lazies
	v := lazies{Pointer: new(lazy)}
	data, err := codec.JSON{}.Append(nil, &mirrorhook.Viewed{View: planFor[lazies, laziesMirror](t).View(), Value: reflect.ValueOf(&v).Elem()})
	if string(data) != `{"Value":"text","Pointer":"text"}` || v.Value.cache != nil || v.Pointer.cache == nil {
		t.Errorf("got %s, %v, and %+v", data, err, v)
	}
}

func TestViewRejectsWhatItsMirrorWould(t *testing.T) {
	type (
		grown       struct{ A, Added int }
		grownMirror struct {
			_ struct{} `mirrors:"net.Grown" mpreg:"standard"`
			A int
		}
	)
	view := planFor[grown, grownMirror](t).View()
	for v, fits := range map[grown]bool{{A: 1}: true, {Added: 1}: false} {
		if _, err := (codec.CBOR{}).Append(nil, &mirrorhook.Viewed{View: view, Value: reflect.ValueOf(v)}); (err == nil) != fits {
			t.Errorf("%+v: got %v", v, err)
		}
	}
	// The mirror then gets a zero variable.
	var got pair
	dst := &mirrorhook.Viewed{View: planFor[pair, pairMirror](t).View(), Value: reflect.ValueOf(&got).Elem()}
	if err := codec.Raw(codec.JSON{}, []byte(`{"a":1,"b":"x"}`)).DecodeResult(dst); err == nil || got != (pair{}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestViewGivesUpOnACycleEarly(t *testing.T) {
	v := &model{Name: masked(strings.Repeat("a", 1000)), ByID: map[ulid.ULID]*model{}}
	v.ByID[ulid.ULID{}] = &model{ByID: map[ulid.ULID]*model{{}: v}}
	buf := make([]byte, 0, 1<<20)
	_, err := codec.JSON{}.Append(buf, viewed(t, v))
	if written := len(bytes.TrimRight(buf[:cap(buf)], "\x00")); err == nil || written > 20_000 {
		t.Errorf("got %v after %d bytes", err, written)
	}
}

func TestViewDeclinesAScalarForAnUnexportedEmbeddedStruct(t *testing.T) {
	type (
		outer       struct{ pair }
		outerMirror struct{ Pair pairMirror }
	)
	var got outer
	dst := &mirrorhook.Viewed{View: planFor[outer, outerMirror](t).View(), Value: reflect.ValueOf(&got).Elem()}
	if err := codec.Raw(codec.JSON{}, []byte(`{"Pair":"a"}`)).DecodeResult(dst); err == nil {
		t.Error("a string was accepted")
	}
}

func TestViewLeavesUnusualValuesToTheMirror(t *testing.T) {
	cycle := map[string]any{}
	cycle["again"] = []any{cycle}
	for name, v := range map[string]model{
		"a number from a JSON method": {Price: amount{new("12.50")}},
		"an escape":                   {Price: amount{new(`"\u0041"`)}},
		"a box with JSON methods":     {Prices: &[]amount{}},
		"a lossy method":              {Digit: digit{17}},
		"a lossy key":                 {ByDigit: map[digit]int{{17}: 1}},
		"an offset with seconds":      {At: time.Unix(0, 0).In(time.FixedZone("", 3208))},
		"an int in an any":            {Extra: []any{map[string]any{"a": 1}}},
		"a nil list in an any":        {Extra: []any(nil)},
		"a nil map in an any":         {Extra: map[string]any(nil)},
		"a cycle in an any":           {Extra: cycle},
	} {
		if data, err := (codec.CBOR{}).Append(nil, viewed(t, &v)); err == nil {
			t.Errorf("%s: got %q", name, data)
		}
	}
	for _, text := range []string{`{"name":"a","id":1}`, `{"name":"a","link":"Og=="}`, `{"unknown":1}`, `null`} {
		for _, c := range []codec.Codec{codec.CBOR{}, codec.JSON{}} {
			var got model
			v, _ := codec.Raw(codec.JSON{}, []byte(text)).In(c)
			if err := v.DecodeArgument(viewed(t, &got)); err == nil || !reflect.ValueOf(got).IsZero() {
				t.Errorf("%s in %s: got %+v, %v, want an error and no change", text, c.Name(), got, err)
			}
		}
	}
}

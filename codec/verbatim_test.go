package codec_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// spellings are JSON texts that their values do not determine.
var spellings = []string{
	"1.50", "-0.10", "0.00", "2.00", "0.00000001", "15e3", "1.5E+3", "1.5e1", "15e0", "1e-05", "-1.25e+20", "1e-99999", "-0", "-0.00",
	"0." + strings.Repeat("0", 39) + "10", "-123456789012345678901234567890.10",
	`"\u003cb\u003e \u0026 é"`, `"caf\u00e9 \ud83d\ude00 <"`, `"a\/b"`, `"\u00E9"`, "\"\u2028\"", `"\u2028\n"`,
	`{"b":1.0,"a":[2.50,null,"x",{}]}`, `{"pen":2,"apple":{"z":1,"aa":2}}`, `{"\u00e9":1,"a\u0026b":2,"b":3}`,
	`{"b":1,"a":{"x":1,"\u0078":[2.50]},"b":{"c":"long enough to move"},"c":3}`,
}

var longDigits = regexp.MustCompile(`[0-9.]{16}`)

// checkSpelling sends JSON text beside bytes. A typed receiver must get the text, and the others the value.
func checkSpelling(t interface{ Errorf(string, ...any) }, text string) {
	type webhook struct {
		Body json.RawMessage
		Scan any
	}
	sent := webhook{json.RawMessage(text), []byte{1}}
	v, err := codec.Encode(codec.CBOR{}, sent)
	var got webhook
	if err != nil || v.DecodeArgument(&got) != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("got %s and error %v, want %s", got.Body, err, text)
	}
	body, _ := codec.Raw(codec.JSON{}, sent.Body).Any()
	want := map[string]any{"Body": body, "Scan": sent.Scan}
	received := [][]byte{v.Bytes()}
	forSDK, err := cborext.ForSDK(v.Bytes(), codec.CBOR{})
	if err == nil {
		received = append(received, forSDK)
	}
	if fitsFloats := !longDigits.MatchString(text); fitsFloats && (err != nil || cborext.HasTags(forSDK)) {
		t.Errorf("%s: an SDK gets %x and error %v, want no tags", text, forSDK, err)
	}
	for _, data := range received {
		if got, err := codec.Raw(codec.CBOR{}, data).Any(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: an any got %v and error %v from %x, want %v", text, got, err, data, want)
		}
	}
}

func TestJSONTextKeepsItsSpellingInCBOR(t *testing.T) {
	for _, text := range spellings {
		checkSpelling(t, text)
	}
	const (
		number = `-?(0|[1-9][0-9]{0,22})(\.[0-9]{1,22})?([eE][-+]?[0-9]{1,2})?`
		quoted = `"([a<é]|\\[n/"]|\\u00(3c|e9|E9|61|0a)){0,3}"`
		scalar = `(` + number + `|` + quoted + `|null)`
	)
	texts := rapid.StringMatching(scalar + `|\{` + quoted + `:` + scalar + `,` + quoted + `:\[` + scalar + `\]\}`)
	rapid.Check(t, func(t *rapid.T) { checkSpelling(t, texts.Draw(t, "text")) })
}

func TestSDKNeverGetsARoundedNumber(t *testing.T) {
	const long = "1.123456789012345678"
	for _, number := range []string{long, "1e-400"} {
		got, err := cborext.ForSDK(encode(t, codec.CBOR{}, json.Number(number)).Bytes(), codec.CBOR{})
		if text := codec.Raw(codec.CBOR{}, got).String(); err != nil || text != number {
			t.Errorf("got %s and error %v, want %s", text, err, number)
		}
	}
	if got, err := cborext.ForSDK(encode(t, codec.CBOR{}, json.Number(long+"E+3")).Bytes(), codec.CBOR{}); !errors.Is(err, codec.ErrInexact) {
		t.Errorf("embedded text: got %x and error %v, want ErrInexact", got, err)
	}
}

func TestSDKGetsOnlyTagsThatItReads(t *testing.T) {
	for sent, want := range map[string]string{
		"c5 82 20 03":                           "fb3ff8000000000000",
		"d90410 82 820203 d840 46 010402050306": "d828 82 820203 d840 46 010203040506",
		hexPrice:                                hexPrice,
	} {
		if got, err := cborext.ForSDK(fromHex(sent).Bytes(), codec.CBOR{}); err != nil || !bytes.Equal(got, fromHex(want).Bytes()) {
			t.Errorf("%s: got %x and error %v, want %s", sent, got, err, want)
		}
	}
}

// The usual spellings must not need embedded text, which other decoders reject.
func TestFormsOfSpellings(t *testing.T) {
	for text, want := range map[string]string{
		"1.5":       "fb3ff8000000000000",
		"1.50":      "d90004 9802 21 1896",
		"1.5e16":    "d90004 9802 1b000000000000000f 0f",
		"1e-05":     "d90004 9802 3a00000004 01",
		`"\u003c"`:  "7b0000000000000001 3c",
		`"\u00e9"`:  "7a00000002 c3a9",
		"[ 1,\n2 ]": "82 01 02",
		"1.5E+3":    "d9004c 46 312e35452b33",
	} {
		if got := hex.EncodeToString(encode(t, codec.CBOR{}, json.RawMessage(text)).Bytes()); got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestEmbeddedJSONHasParts(t *testing.T) {
	v := encode(t, codec.CBOR{}, map[string]json.RawMessage{"body": []byte(`{"n":1,"n":[1.5E+3],"s":"a\/b"}`)})
	parts, found := v.GetAll([][]string{{"body", "n", "0"}, {"body", "s"}, {"body", "x"}})
	if got, want := fmt.Sprint(parts, found), `[1.5E+3 "a\/b" null] [true true false]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	var typed struct {
		Body struct {
			S string
		}
	}
	if err := v.Decode(&typed); err != nil || typed.Body.S != "a/b" {
		t.Errorf("got %v and error %v, want a/b", typed, err)
	}
}

func TestJSONNumberIsANumberInCBOR(t *testing.T) {
	type line[N any] struct{ N []N }
	sent := line[json.Number]{[]json.Number{"3", "19.90", "1.5E+3", "-0"}}
	v := encode(t, codec.CBOR{}, sent)
	for _, want := range []any{sent, line[float64]{[]float64{3, 19.9, 1500, 0}}, line[any]{[]any{int64(3), 19.9, 1500.0, int64(0)}}} {
		got := reflect.New(reflect.TypeOf(want))
		if err := v.Decode(got.Interface()); err != nil || !reflect.DeepEqual(got.Elem().Interface(), want) {
			t.Errorf("got %#v and error %v, want %#v", got.Elem(), err, want)
		}
	}
}

// fixedPoint relies on its two decimals.
type fixedPoint int

func (p fixedPoint) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%d.%02d", p/100, p%100), nil
}

func (p *fixedPoint) UnmarshalJSON(data []byte) error {
	n, err := strconv.Atoi(strings.Replace(string(data), ".", "", 1))
	*p = fixedPoint(n)
	return err
}

// A checkedOrder is written by the codecs, and read by encoding/json.
type checkedOrder struct {
	ID     int                `json:"id,string" cbor:"1,keyasint"`
	Name   string             `json:"name,string"`
	Hash   [2]byte            `json:"hash"`
	Count  Counter            `json:"count"`
	Prices map[fixedPoint]int `json:"prices"`
	Scan   []byte             `json:"scan"`
	At     time.Time          `json:"at"`
	Cost   json.Number        `json:"cost,omitempty" cbor:"-"`
}

func (o *checkedOrder) UnmarshalJSON(data []byte) error {
	type plain checkedOrder
	return json.Unmarshal(data, (*plain)(o))
}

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

func TestPartThatIsReadAsJSONHasItsShape(t *testing.T) {
	type noted struct {
		Counter
		Note string
	}
	at := time.Unix(1e9, 0).UTC()
	for _, test := range []struct {
		sent    any
		untyped map[string]any
	}{
		{
			checkedOrder{5, "pen", [2]byte{1, 2}, Counter{3}, map[fixedPoint]int{100: 4}, []byte{6}, at, ""},
			map[string]any{
				"id": "5", "name": `"pen"`, "hash": []any{int64(1), int64(2)}, "count": map[string]any{"N": int64(3)},
				"prices": map[string]any{"100": int64(4)}, "scan": []byte{6}, "at": at,
			},
		},
		{noted{Counter{1}, "x"}, map[string]any{"N": int64(1), "Note": "x"}},
		{map[fixedPoint]int{200: 2, 255: 3}, map[string]any{"200": int64(2), "255": int64(3)}},
	} {
		v := encode(t, codec.CBOR{}, test.sent)
		typed := reflect.New(reflect.TypeOf(test.sent))
		if err := v.DecodeArgument(typed.Interface()); err != nil || !reflect.DeepEqual(typed.Elem().Interface(), test.sent) {
			t.Errorf("got %v and error %v, want %v", typed.Elem(), err, test.sent)
		}
		if got, err := v.Any(); err != nil || !reflect.DeepEqual(got, test.untyped) {
			t.Errorf("an any got %v and error %v, want %v", got, err, test.untyped)
		}
	}
}

func TestFieldThatCBOROmitsIsNeverSent(t *testing.T) {
	type cost struct {
		Cost json.Number `cbor:"-"`
	}
	type noted struct {
		Counter
		cost
		Price fixedPoint
	}
	const secret = "1234567"
	number, _ := cbor.Marshal(1234567)
	for _, sent := range []any{cost{secret}, checkedOrder{Cost: secret}, noted{cost: cost{secret}, Price: 150}} {
		if v, _ := codec.Encode(codec.CBOR{}, sent); bytes.Contains(v.Bytes(), number) || bytes.Contains(v.Bytes(), []byte(secret)) {
			t.Errorf("%T: got %s, want no cost", sent, v)
		}
	}
}

func TestInheritedMethodMustNotDropFieldsSilently(t *testing.T) {
	type noted struct {
		Lenient
		Note string
	}
	if v, err := codec.Encode(codec.CBOR{}, noted{Lenient{1}, "x"}); err == nil || !strings.Contains(err.Error(), "would lose fields") {
		t.Errorf("got %s and error %v, want an error about lost fields", v, err)
	}
}

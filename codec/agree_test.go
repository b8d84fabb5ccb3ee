package codec_test

import (
	"bytes"
	"encoding/json"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/codec"
)

// sameValue compares what was sent with what arrived. A time zone loses its name on the
// way.
var sameValue = cmp.Options{
	cmp.Exporter(func(reflect.Type) bool { return true }),
	cmp.Comparer(func(a, b time.Time) bool { return a.Equal(b) }),
	cmp.Comparer(func(a, b big.Int) bool { return a.Cmp(&b) == 0 }),
	cmp.Comparer(func(a, b netip.Addr) bool { return a == b }),
	cmp.Comparer(func(a, b codec.Value) bool { return asJSON(a) == asJSON(b) }),
	cmp.Comparer(func(a, b error) bool { return a == nil && b == nil || a != nil && b != nil && a.Error() == b.Error() }),
	cmp.Comparer(func(a, b json.Number) bool { return number(a) == number(b) }),
	cmp.Comparer(func(a, b json.RawMessage) bool {
		return asJSON(codec.Raw(nil, orNull(a))) == asJSON(codec.Raw(nil, orNull(b)))
	}),
}

// orNull returns null for a part that encoding/json writes as null.
func orNull(raw json.RawMessage) []byte {
	if raw == nil {
		return []byte("null")
	}
	return raw
}

func asJSON(v codec.Value) string {
	in, err := v.In(codec.JSON{})
	if err != nil {
		return err.Error()
	}
	return string(in.Bytes())
}

// number returns n as [codec.Value.In] converts it, which keeps its value but not its spelling.
func number(n json.Number) string {
	v, err := codec.Encode(codec.JSON{}, n)
	if err == nil {
		v, err = v.In(codec.CBOR{})
	}
	if err != nil {
		return err.Error()
	}
	return asJSON(v)
}

// ways are the ways of a value: in one codec, or through a node that passes it on in the
// other.
var ways = []struct {
	name  string
	first codec.Codec
	then  codec.Codec
}{
	{"json", codec.JSON{}, codec.JSON{}},
	{"cbor", codec.CBOR{}, codec.CBOR{}},
	{"json, cbor", codec.JSON{}, codec.CBOR{}},
	{"cbor, json", codec.CBOR{}, codec.JSON{}},
}

// arrive returns x as it arrives in a variable of type t.
func arrive(x any, t reflect.Type, first, then codec.Codec) (reflect.Value, error) {
	out := reflect.New(t)
	v, err := codec.Encode(first, x)
	if err == nil {
		v, err = v.In(then)
	}
	if err == nil {
		err = v.DecodeArgument(out.Interface())
	}
	return out.Elem(), err
}

// TestCodecsAgree holds JSON and CBOR against each other, with random types and values.
// A value arrives as it was sent, and what does not fit is rejected by both or by neither.
func TestCodecsAgree(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes more than a second")
	}
	const types, valuesEach = 2500, 4
	r := rand.New(rand.NewPCG(12, 0))
	values, changed, refused := 0, 0, 0
	for range types {
		typ := typeOf(r, 3, leaves)
		plain := typeOf(r, 3, plainLeaves)
		same := typeOf(r, 3, sameLeaves)
		for range valuesEach {
			sent := reflect.New(typ).Elem()
			randomize(r, sent)
			values++
			for _, way := range ways {
				got, err := arrive(sent.Interface(), typ, way.first, way.then)
				if isNull(sent) {
					continue // that is for TestDecodeArgument
				}
				if err != nil {
					t.Fatalf("%s: %v\n%#v: %v", way.name, typ, sent, err)
				}
				if diff := cmp.Diff(sent.Interface(), got.Interface(), sameValue); diff != "" {
					t.Fatalf("%s: %v (-sent +arrived):\n%s", way.name, typ, diff)
				}
			}
			sent = reflect.New(same).Elem()
			randomize(r, sent)
			if diff := cmp.Diff(document(t, codec.JSON{}, sent), document(t, codec.CBOR{}, sent)); diff != "" {
				t.Fatalf("%v (-json +cbor):\n%s", same, diff)
			}
			sent = reflect.New(plain).Elem()
			randomize(r, sent)
			v, err := codec.Encode(codec.JSON{}, sent.Interface())
			if err != nil {
				t.Fatal(err)
			}
			tree, err := v.Any()
			if err != nil {
				t.Fatal(err)
			}
			tree = change(r, tree)
			changed++
			if !sameOutcome(t, tree, plain) {
				refused++
			}
		}
	}
	t.Logf("%d types with %d values arrived 4 ways; %d others were the same document in both codecs; of %d changed values %d were refused, by both codecs",
		types, values, types*valuesEach, changed, refused)
}

// document returns what a program that only knows JSON gets, with floats for all numbers.
func document(t *testing.T, c codec.Codec, v reflect.Value) (tree any) {
	t.Helper()
	in, err := encode(t, c, v.Interface()).In(codec.JSON{})
	if err == nil {
		err = json.Unmarshal(in.Bytes(), &tree)
	}
	if err != nil {
		t.Fatalf("%s: %v: %v", c.Name(), v.Type(), err)
	}
	return tree
}

func isNull(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return v.IsNil()
	}
	return false
}

// sameOutcome decodes a tree into a variable of type t in all ways. It reports whether the
// tree fits.
func sameOutcome(t *testing.T, tree any, typ reflect.Type) bool {
	t.Helper()
	first, firstErr := arrive(tree, typ, ways[0].first, ways[0].then)
	for _, way := range ways[1:] {
		got, err := arrive(tree, typ, way.first, way.then)
		if (err == nil) != (firstErr == nil) {
			t.Fatalf("%v into %v: %s: %v, %s: %v", tree, typ, ways[0].name, firstErr, way.name, err)
		}
		if err != nil {
			if err.Error() != firstErr.Error() {
				t.Fatalf("%v into %v:\n%s: %v\n%s: %v", tree, typ, ways[0].name, firstErr, way.name, err)
			}
			continue
		}
		if diff := cmp.Diff(first.Interface(), got.Interface(), sameValue); diff != "" {
			t.Fatalf("%v into %v (-%s +%s):\n%s", tree, typ, ways[0].name, way.name, diff)
		}
	}
	return firstErr == nil
}

// change returns a tree with one part replaced, dropped or added.
func change(r *rand.Rand, tree any) any {
	switch x := tree.(type) {
	case []any:
		if r.IntN(3) > 0 && len(x) > 0 {
			i := r.IntN(len(x))
			x[i] = change(r, x[i])
			return x
		}
		if r.IntN(2) == 0 && len(x) > 0 {
			return x[1:]
		}
		return append(x, change(r, nil))
	case map[string]any:
		keys := sortedKeys(x)
		if len(keys) > 0 && r.IntN(4) > 0 {
			key := keys[r.IntN(len(keys))]
			x[key] = change(r, x[key])
			return x
		}
		switch {
		case len(keys) > 0 && r.IntN(3) == 0:
			delete(x, keys[r.IntN(len(keys))])
			return x
		case len(keys) > 0 && r.IntN(2) == 0: // another key for the same field
			key := keys[r.IntN(len(keys))]
			x[strings.ToUpper(key)] = change(r, nil)
			x[strings.ToLower(key)] = change(r, x[key])
			return x
		}
		x["other"] = change(r, nil)
		return x
	}
	return []any{
		nil, true, "", "x", "1m30s", "5", int64(0), int64(-1), int64(300), 2.0, 2.5, -3.0, 1e10, 1e300, 1.8446744073709552e19,
		[]any{}, []any{nil}, []any{int64(1)}, map[string]any{}, map[string]any{"a": nil}, map[string]any{"5": int64(5)},
	}[r.IntN(21)]
}

func sortedKeys(m map[string]any) []string {
	keys := make([]string, 0, len(m))
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// FuzzTypes decodes any data into types of all forms. What decodes can be encoded again,
// and arrives as the same.
func FuzzTypes(f *testing.F) {
	for _, seed := range jsonSeeds {
		f.Add([]byte(seed), false)
	}
	for _, seed := range cborSeeds {
		f.Add([]byte(seed), true)
	}
	f.Add([]byte(`{"n":"1","s":"\"x\"","b":"true","in_cbor":2.0,"7":1e3,"wait":"1m"}`), false)
	f.Add([]byte(`{"A":{"x":[1,null]},"B":{"1":"AAEC","-1":null},"Err":"x","Any":{"y":1.0}}`), false)
	f.Add([]byte(`1e-999999999`), false)
	f.Fuzz(func(t *testing.T, data []byte, inCBOR bool) {
		var c codec.Codec = codec.JSON{}
		if inCBOR {
			c = codec.CBOR{}
		}
		for _, typ := range append([]reflect.Type{
			reflect.TypeFor[struct {
				A map[string][]int
				B map[int][3]byte
				holder
			}](), reflect.TypeFor[map[any]any](), reflect.TypeFor[map[float64]*shade](), reflect.TypeFor[[]*big.Int](),
		}, leaves...) {
			x := reflect.New(typ)
			if codec.Raw(c, data).DecodeArgument(x.Interface()) != nil {
				continue
			}
			v, err := codec.Encode(c, x.Interface())
			if err != nil {
				continue // a key or a number that JSON has not, or a time of many digits
			}
			again := reflect.New(typ)
			if err := v.Decode(again.Interface()); err != nil {
				t.Fatalf("%v: %s does not decode: %v", typ, v, err)
			}
			if w, err := codec.Encode(c, again.Interface()); err != nil || !bytes.Equal(w.Bytes(), v.Bytes()) {
				t.Fatalf("%v: %s became %s, %v", typ, v, w, err)
			}
		}
	})
}

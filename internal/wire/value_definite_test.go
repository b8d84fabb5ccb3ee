package wire_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/wire"
)

// definiteForms maps CBOR to its form with definite lengths, in hex. The first ones are from RFC 8949, appendix A.
var definiteForms = map[string]string{
	"5f42010243030405ff":         "450102030405",
	"7f657374726561646d696e67ff": "6973747265616d696e67",
	"9fff":                       "80",
	"9f018202039f0405ffff":       "8301820203820405",
	"83019f0203ff820405":         "8301820203820405",
	"bf61610161629f0203ffff":     "a26161016162820203",
	"826161bf61626163ff":         "826161a161626163",

	"5fff":                     "40",
	"5f41ff4041ffff":           "42ffff",
	"bf7f6161ff18ffff":         "a1616118ff",
	"d9d9f7bf6161c25f4101ffff": "d9d9f7a16161c24101",
	"9f5f41ffff429fffff":       "8241ff429fff",
	"9ffbffffffffffffffffff":   "81fbffffffffffffffff",
	"9fff01":                   "8001",
	"8218ff419f":               "8218ff419f",
	"82ff":                     "82ff",

	"9f" + strings.Repeat("00", 300) + "ff": "99012c" + strings.Repeat("00", 300),
}

func decodeHexText(t testing.TB, text string) []byte {
	t.Helper()
	data, err := hex.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestDefinite(t *testing.T) {
	for in, want := range definiteForms {
		if got, err := wire.Definite(decodeHexText(t, in)); err != nil || hex.EncodeToString(got) != want {
			t.Errorf("%s: got %x, %v, want %s", in, got, err, want)
		}
	}
}

func TestDefiniteRejectsMalformedItems(t *testing.T) {
	for in, want := range map[string]string{
		"9f":                     "incomplete",
		"9f01":                   "incomplete",
		"9f81ff":                 "incomplete",
		"9fc1ff":                 "incomplete",
		"9f1fff":                 "malformed",
		"9f9bffffffffffffffffff": "incomplete",
		"5f4501ff":               "incomplete",
		"9ff0ff":                 "simple value",
		"9ff880ff":               "simple value",
		"bf01ff":                 "after a key",
		"5f6161ff":               "strings of its type",
		"7f7fffff":               "strings of its type",
		"7f61c361a9ff":           "within a UTF-8 character",
	} {
		if got, err := wire.Definite(decodeHexText(t, in)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %x, %v, want %q", in, got, err, want)
		}
	}
}

func TestIndefiniteArgumentsHaveTheSameLimits(t *testing.T) {
	set := func(data []byte) error { return new(wire.Command).SetArguments(codec.Raw(codec.CBOR{}, data)) }
	for _, depth := range []int{codec.MaxDepth, codec.MaxDepth + 1, 1 << 20} {
		definite := append(bytes.Repeat([]byte{0x81}, depth), 0)
		indefinite := slices.Concat(bytes.Repeat([]byte{0x9f}, depth), []byte{0}, bytes.Repeat([]byte{0xff}, depth))
		want, got := set(definite), set(indefinite)
		if (got == nil) != (want == nil) || errors.Is(got, codec.ErrDepth) != errors.Is(want, codec.ErrDepth) {
			t.Errorf("depth %d: got %v, want %v", depth, got, want)
		}
	}
	many := slices.Concat([]byte{0x9f}, make([]byte, wire.MaxEntries+1), []byte{0xff})
	if err := set(many); err == nil || !strings.Contains(err.Error(), "split it") {
		t.Errorf("too many arguments: %v", err)
	}
}

func TestDefiniteCopiesOnce(t *testing.T) {
	text := slices.Concat([]byte{0x5f}, bytes.Repeat([]byte{0x41, 0xff}, 10_000), []byte{0xff})
	nested := slices.Concat(bytes.Repeat([]byte{0x9f}, 500), text, bytes.Repeat([]byte{0xff}, 500))
	if n := allocs.PerRun(t, 3, func() { _, _ = wire.Definite(nested) }); n > 15 {
		t.Errorf("500 levels take %v allocations", n)
	}
	definite, _ := wire.Definite(nested)
	if n := allocs.PerRun(t, 3, func() { _, _ = wire.Definite(definite) }); n > 0 {
		t.Errorf("definite lengths take %v allocations", n)
	}
}

// The CBOR library reads both forms, and must find the same value in them.
func FuzzDefinite(f *testing.F) {
	for in := range definiteForms {
		f.Add(decodeHexText(f, in))
	}
	f.Add(decodeHexText(f, "9f00f0ff"))
	options := cbor.DecOptions{MaxNestedLevels: codec.MaxDepth, BigIntDec: cbor.BigIntDecodePointer, SimpleValues: assignedOnly(f)}
	lenient, _ := options.DecMode()
	options.IndefLength = cbor.IndefLengthForbidden
	strict, _ := options.DecMode()
	f.Fuzz(func(t *testing.T, data []byte) {
		out, err := wire.Definite(data)
		if len(out) > len(data)+len(data)/100 {
			t.Fatalf("%d bytes become %d", len(data), len(out))
		}
		if err == nil && strict.Wellformed(out) == nil && lenient.Wellformed(data) != nil {
			t.Fatalf("malformed %x becomes %x", data, out)
		}
		var want, got any
		if lenient.Unmarshal(data, &want) != nil {
			return
		}
		if err == nil {
			err = strict.Unmarshal(out, &got)
		}
		if err != nil {
			t.Fatalf("%x: %v", data, err)
		}
		sameInteger := cmp.Comparer(func(a, b *big.Int) bool { return a.Cmp(b) == 0 })
		if !bytes.Equal(data, out) && !hasUnusualKey(want) && !cmp.Equal(want, got, cmpopts.EquateNaNs(), sameInteger) {
			t.Errorf("%x is %v, but %x is %v", data, want, out, got)
		}
	})
}

// assignedOnly rejects the simple values without a meaning, as package codec does in items of any length.
func assignedOnly(t testing.TB) *cbor.SimpleValueRegistry {
	t.Helper()
	var rejections []func(*cbor.SimpleValueRegistry) error
	for n := range 256 {
		if n < 20 || n >= 32 {
			rejections = append(rejections, cbor.WithRejectedSimpleValue(cbor.SimpleValue(n)))
		}
	}
	registry, err := cbor.NewSimpleValueRegistryFromDefaults(rejections...)
	if err != nil {
		t.Fatal(err)
	}
	return registry
}

// hasUnusualKey reports whether x may have NaN or a pointer as a key, which never equals another.
func hasUnusualKey(x any) bool {
	switch x := x.(type) {
	case cbor.Tag:
		return hasUnusualKey(x.Content)
	case []any:
		return slices.ContainsFunc(x, hasUnusualKey)
	case map[any]any:
		for key, value := range x {
			switch key.(type) {
			case string, uint64, int64, cbor.ByteString:
			default:
				return true
			}
			if hasUnusualKey(value) {
				return true
			}
		}
	}
	return false
}

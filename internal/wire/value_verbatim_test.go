package wire_test

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

func convertToCBOR(t *testing.T, text string) codec.Value {
	t.Helper()
	v, err := wire.Convert(codec.Raw(codec.JSON{}, []byte(text)), codec.CBOR{}, math.MaxInt)
	testkit.Must(t, err)
	return v
}

func TestConvertKeepsDigitsAndOrder(t *testing.T) {
	for _, text := range []string{"12.50", "1.123456789012345678", "0.000000010", `{"pen":2,"apple":[1.50]}`, `{"b":1,"a":2}`} {
		if got := convertToCBOR(t, text).String(); got != text {
			t.Errorf("got %s, want %s", got, text)
		}
	}
}

func TestConvertKeepsTheKindOfNumbers(t *testing.T) {
	for text, want := range map[string]any{"15": int64(15), "1.5e1": 15.0, "15e0": 15.0, "12.00": 12.0, "1e-99999": 0.0} {
		if got, err := convertToCBOR(t, text).Any(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %#v and error %v, want %#v", text, got, err, want)
		}
	}
}

// A worker may get a decimal fraction as a decimal, so the floats of an SDK must not become one.
func TestConvertLeavesFloatsAsFloats(t *testing.T) {
	const text = "[0.1, 2.0, -0.0, 1e-7, 1e-07, 2.5e-05, 1.7e+18, 1e+21]"
	want, err := codec.Raw(codec.JSON{}, []byte(text)).In(codec.CBOR{})
	testkit.Must(t, err)
	if got, err := cborext.ForSDK(convertToCBOR(t, text).Bytes(), codec.CBOR{}); err != nil || !bytes.Equal(got, want.Bytes()) {
		t.Errorf("got %x and error %v, want %x", got, err, want.Bytes())
	}
}

func TestPromoteKeepsDigits(t *testing.T) {
	const text = `{"price":12.50,"rate":1.123456789012345678}`
	if got, ok := wire.Promote(codec.Raw(codec.JSON{}, []byte(text)), nil); !ok || got.String() != text {
		t.Errorf("got %s and ok = %t, want %s", got, ok, text)
	}
}

// The head of a list or an object grows with its length, which is known only at its end.
func TestConvertHandlesLongContainers(t *testing.T) {
	for _, n := range []int{23, 24, 256} {
		members := make([]string, n)
		for i := range members {
			members[i] = fmt.Sprintf(`"%d":[%s-1.50]`, n-i, strings.Repeat("true,", n-1))
		}
		text := "{" + strings.Join(members, ",") + "}"
		if got, err := convertToCBOR(t, text).In(codec.JSON{}); err != nil || string(got.Bytes()) != text {
			t.Errorf("length %d: got %s and error %v, want %.50s...", n, got, err, text)
		}
	}
}

func TestConvertRejectsInvalidJSON(t *testing.T) {
	tooDeep := strings.Repeat("[", codec.MaxDepth+1) + strings.Repeat("]", codec.MaxDepth+1)
	for _, text := range []string{"", "[1,", `{"a":1,"a":}`, "1 2", "-", "01", "tru", `["\ud800"]`, "\"\xff\"", tooDeep} {
		if got, err := wire.Convert(codec.Raw(codec.JSON{}, []byte(text)), codec.CBOR{}, math.MaxInt); err == nil {
			t.Errorf("%.20q: got %x, want an error", text, got.Bytes())
		}
	}
}

package codec_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// byteArray returns an attached array of the given shape, whose elements are all 200.
func byteArray(shape ...uint32) []byte {
	data, size := []byte{0xd8, 40, 0x82, 0x98, byte(len(shape))}, uint32(1)
	for _, length := range shape {
		data = binary.BigEndian.AppendUint32(append(data, 0x1a), length)
		size *= length
	}
	data = binary.BigEndian.AppendUint32(append(data, 0xd8, 64, 0x5a), size)
	return cborext.Mark(append(data, bytes.Repeat([]byte{200}, int(size))...))
}

// longItem returns n copies of content after a head that starts with the byte first.
func longItem(first byte, n int, content ...byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{first}, uint32(n)), bytes.Repeat(content, n)...)
}

// nestedMaps returns depth maps whose keys are not in JSON's order, around a list of n numbers.
func nestedMaps(depth, n int) []byte {
	data := bytes.Repeat([]byte("\xa2\x61b\x00\x62aa"), depth)
	return append(data, longItem(0x9a, n, 1)...)
}

// expanding lists items that are much larger in JSON or as a tree.
func expanding() map[string][]byte {
	const n = 100_000
	return map[string][]byte{
		"image":           byteArray(n/300, 100, 3),
		"single columns":  byteArray(n, 1, 1, 1),
		"empty rows":      longItem(0x9a, n/100, byteArray(60, 0)...),
		"half floats":     cborext.Mark(append([]byte{0xd8, 80}, longItem(0x5a, n, 1)...)),
		"mixed elements":  cborext.Mark(append(binary.BigEndian.AppendUint32([]byte{0xd8, 40, 0x82, 0x81, 0x1a}, n), longItem(0x9a, n, 0x18, 200)...)),
		"control bytes":   longItem(0x7a, n, 1),
		"bytes":           longItem(0x5a, n, 1),
		"list of objects": longItem(0x9a, n, 0xa0),
		"nested objects":  nestedMaps(500, n),
	}
}

func TestJSONFromCBORMatchesTheTree(t *testing.T) {
	items := expanding()
	items["long text"] = append([]byte{0x7a, 0, 3, 0, 0}, strings.Repeat("\u2028", 1<<16)...)
	items["keys"] = fromHex("a4 1864 03 20 00 6161 02 f5 01").Bytes()
	items["tagged elements"] = fromHex("d828 82 8103 83 c101 d5c24101 3bffffffffffffffff").Bytes()
	for name, data := range items {
		v := codec.Raw(codec.CBOR{}, data)
		tree, err := v.Any()
		if err != nil {
			t.Fatal(name, err)
		}
		want, _ := codec.JSON{}.Append(nil, tree)
		if got, err := v.In(codec.JSON{}); err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s: got %.100s, %v; want %.100s", name, got.Bytes(), err, want)
		}
	}
}

func TestJSONFromCBORRejectsKeys(t *testing.T) {
	for text, want := range map[string]string{
		"a2 6161 00 6161 01": "duplicate", "a2 01 00 1801 00": "duplicate", "a2 01 00 6131 00": "the same in JSON",
		"a1 80 00": "map key must be", "a1 d840 41 00 00": "map key must be", "a1 f6 00": "cannot be encoded",
	} {
		if _, err := fromHex(text).In(codec.JSON{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestJSONFromCBORStopsAtTheLimit(t *testing.T) {
	for name, data := range expanding() {
		var text []byte
		var err error
		convert := func(limit int) int {
			return allocs.Bytes(t, func() { text, err = codec.JSON{}.Append(nil, cborext.Limited{Data: data, MaxBytes: limit}) })
		}
		allocated, size := convert(1<<30), len(text)
		if err != nil || allocated > 8*size {
			t.Errorf("%s: %d bytes of JSON allocate %d; error %v", name, size, allocated, err)
		}
		if convert(size); err != nil {
			t.Errorf("%s: with room for exactly its size: %v", name, err)
		}
		if convert(size - 1); !errors.Is(err, cborext.ErrTooLarge) {
			t.Errorf("%s: with one byte less: %v", name, err)
		}
		allocated = min(convert(1000), convert(1000), convert(1000)) // one run may find the pool of buffers empty
		if !errors.Is(err, cborext.ErrTooLarge) || allocated > len(data) {
			t.Errorf("%s: a limit of 1000 bytes allocates %d; error %v", name, allocated, err)
		}
	}
}

func BenchmarkJSONFromCBOR(b *testing.B) {
	run := func(name string, data []byte) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := codec.Raw(codec.CBOR{}, data).In(codec.JSON{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	for _, scale := range []int{1, 10} {
		run(fmt.Sprintf("image=%dkB", 750*scale), byteArray(uint32(500*scale), 500, 3))
		run(fmt.Sprintf("depth=%d", 90*scale), nestedMaps(90*scale, 10_000*scale))
	}
}

// The limit on the length of a list protects decoders, which a conversion does not need.
func TestArrayLongerThanAnyDecodedList(t *testing.T) {
	data := byteArray(1<<24 + 1)
	if _, err := (codec.JSON{}).Append(nil, cborext.Limited{Data: data, MaxBytes: 1000}); !errors.Is(err, cborext.ErrTooLarge) {
		t.Errorf("conversion: %v", err)
	}
	for _, target := range []any{new(any), new([]int)} {
		if err := codec.Raw(codec.CBOR{}, data).Decode(target); err == nil {
			t.Errorf("decoded into %T", target)
		}
	}
}

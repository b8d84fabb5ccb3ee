package codec_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

func fromHex(text string) codec.Value {
	data, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		panic(err)
	}
	return codec.Raw(codec.CBOR{}, cborext.Mark(data)) // as if it were an attachment
}

const (
	hexFloats = "d855 48 0000c03f cdcccc3d"                       // float32 [1.5, 0.1]
	hexMatrix = "d828 82 820203 d84d 4c 010002000300040005000600" // int16, 2 by 3
	hexPrice  = "c4 82 21 1907c6"                                 // 19.90
	hexLong   = "c4 82 33 c2 49 056bc75e2d63100001"               // 1.00000000000000000001
	hexUUID   = "d825 50 000102030405060708090a0b0c0d0e0f"
	textUUID  = "00010203-0405-0607-0809-0a0b0c0d0e0f"
)

// extensionCases pairs CBOR with its JSON.
var extensionCases = [][2]string{
	{"d840 42 00ff", "[0,255]"}, {"d844 41 80", "[128]"}, {"d848 42 7f80", "[127,-128]"},
	{"d841 42 0102", "[258]"}, {"d845 42 0102", "[513]"}, {"d849 42 fffe", "[-2]"}, {"d84d 42 feff", "[-2]"},
	{"d842 44 00000102", "[258]"}, {"d846 44 02010000", "[258]"}, {"d84a 44 fffffffe", "[-2]"}, {"d84e 44 feffffff", "[-2]"},
	{"d843 48 ffffffffffffffff", "[18446744073709551615]"}, {"d847 48 0100000000000000", "[1]"},
	{"d84b 48 8000000000000000", "[-9223372036854775808]"}, {"d84f 48 feffffffffffffff", "[-2]"},
	{"d850 42 3e00", "[1.5]"}, {"d854 42 003e", "[1.5]"}, {"d851 44 3fc00000", "[1.5]"}, {hexFloats, "[1.5,0.1]"},
	{"d852 48 3ff8000000000000", "[1.5]"}, {"d856 48 000000000000f03f", "[1.0]"}, {"d855 40", "[]"},
	{hexMatrix, "[[1,2,3],[4,5,6]]"},
	{"d828 82 83020102 d840 44 01020304", "[[[1,2]],[[3,4]]]"},
	{"d828 82 820202 84 f5f4f4f5", "[[true,false],[false,true]]"},
	{"d828 82 820202 84 01 6161 1903e8 f6", `[[1,"a"],[1000,null]]`},
	{"d828 82 80 d855 44 0000c03f", "1.5"},
	{"d828 82 820300 d855 40", "[[],[],[]]"},
	{"d828 82 8200190300 d855 40", "[]"},
	{hexPrice, "19.90"}, {"c4 82 00 24", "-5"}, {"c4 82 22 24", "-0.005"}, {"c4 82 03 01", "1e3"}, {"c4 82 33 01", "1e-20"},
	{"c4 82 00 c3 49 010000000000000000", "-18446744073709551617"},
	{hexUUID, `"` + textUUID + `"`},
	{"d90102 82 0102", "[1,2]"},
	{"d903ec 6a 323032362d30332d3031", `"2026-03-01"`},
	{"a2 6161 d9d9f7" + hexMatrix + hexUUID + hexPrice, `{"` + textUUID + `":19.90,"a":[[1,2,3],[4,5,6]]}`},
	{"c5 82 20 03", "1.5"}, {"c5 82 01 22", "-6.0"}, {"c5 82 00 00", "0.0"},
	{"d90410 82 820203 d840 46 010402050306", "[[1,2,3],[4,5,6]]"},
	{"d90410 82 83020102 84 01 1903e8 6161 f6", `[[[1,"a"]],[[1000,null]]]`},
	{"d820 63 613a62", `"a:b"`}, {"d90103 a1 6161 01", `{"a":1}`},
	{"81 d84c 46 312e35452b33", "[1.5E+3]"},
}

func TestExtensionsAsJSON(t *testing.T) {
	for _, tt := range extensionCases {
		v := fromHex(tt[0])
		if got, err := v.In(codec.JSON{}); err != nil || string(got.Bytes()) != tt[1] {
			t.Errorf("%s: got %s, %v, want %s", tt[0], got, err, tt[1])
		}
		// The library drops all these tags, as an HTTP caller's may.
		plain, err := cborext.Plain(v.Bytes(), codec.CBOR{})
		var got, want any
		if err != nil || cbor.Unmarshal(plain, &got) != nil {
			t.Fatalf("%s: %x, %v", tt[0], plain, err)
		}
		got, _ = codec.Raw(codec.CBOR{}, plain).Any()
		if want, err = v.Any(); err != nil || !sameTree(got, want) || len(plain) > 8*len(v.Bytes()) {
			t.Errorf("%s: plain %x is %v, want %v, %v", tt[0], plain, got, want, err)
		}
		if again, _ := cborext.Plain(plain, codec.CBOR{}); !bytes.Equal(again, plain) {
			t.Errorf("%s: %x still has tags", tt[0], plain)
		}
	}
	if plain, _ := cborext.Plain(fromHex(hexLong).Bytes(), codec.CBOR{}); string(plain) != "\x761.00000000000000000001" {
		t.Errorf("a decimal that a float would round became %x", plain)
	}
}

// textID is like the UUID of most libraries.
type textID [16]byte

func (id *textID) UnmarshalText(text []byte) error {
	_, err := hex.Decode(id[:], bytes.ReplaceAll(text, []byte("-"), nil))
	return err
}

// rawCBOR keeps what UnmarshalCBOR receives.
type rawCBOR struct{ hex string }

func (r *rawCBOR) UnmarshalCBOR(data []byte) error {
	r.hex = hex.EncodeToString(data)
	return nil
}

// binaryBlob has only binary methods.
type binaryBlob struct{ data string }

func (b binaryBlob) MarshalBinary() ([]byte, error) { return []byte(b.data), nil }

func (b *binaryBlob) UnmarshalBinary(data []byte) error {
	b.data = string(data)
	return nil
}

func TestExtensionsAsGoTypes(t *testing.T) {
	type embedding []float32
	id := [16]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}
	for _, tt := range []struct {
		hex  string
		want any
	}{
		{hexFloats, []float32{1.5, 0.1}},
		{hexFloats, embedding{1.5, 0.1}},
		{hexFloats, []float64{1.5, float64(float32(0.1))}},
		{hexFloats, &[2]float32{1.5, 0.1}},
		{hexFloats, json.RawMessage("[1.5,0.1]")},
		{"d856 48 000000000000f03f", []float64{1}},
		{"d856 48 000000000000f03f", []int{1}},
		{"d840 42 00ff", []byte{0, 255}},
		{"d840 42 00ff", [2]byte{0, 255}},
		{"d840 42 6869", binaryBlob{"hi"}},
		{"d84d 42 0100", []byte{1}},
		{hexMatrix, [][]float64{{1, 2, 3}, {4, 5, 6}}},
		{hexMatrix, [][3]int{{1, 2, 3}, {4, 5, 6}}},
		{hexMatrix, []any{[]any{int64(1), int64(2), int64(3)}, []any{int64(4), int64(5), int64(6)}}},
		{hexMatrix, []codec.Value{fromHex("d84d 46 010002000300"), fromHex("d84d 46 040005000600")}},
		{"a2 6156" + hexFloats + "6157 01", struct {
			V []float32
			W int
		}{[]float32{1.5, 0.1}, 1}},
		{hexPrice, 19.9},
		{hexPrice, json.Number("19.90")},
		{hexPrice, big.NewRat(199, 10)},
		{hexPrice, rawCBOR{"d9000482211907c6"}},
		{"c4 82 21 1907d0", 20},
		{hexLong, 1.0},
		{hexLong, json.Number("1.00000000000000000001")},
		{hexUUID, textUUID},
		{hexUUID, textID(id)},
		{hexUUID, id},
		{hexUUID, id[:]},
		{"a1" + hexUUID + "01", map[string]int{textUUID: 1}},
		{"a1" + hexUUID + "01", map[textID]int{id: 1}},
		{"d90102 82 0102", []int{1, 2}},
		{"d903ec 6a 323032362d30332d3031", time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)},
	} {
		got := reflect.New(reflect.TypeOf(tt.want))
		if err := fromHex(tt.hex).DecodeArgument(got.Interface()); err != nil || !reflect.DeepEqual(got.Elem().Interface(), tt.want) {
			t.Errorf("%s into %T: got %v, %v, want %v", tt.hex, tt.want, got.Elem(), err, tt.want)
		}
	}
	for _, tt := range []struct {
		hex  string
		dst  any
		says string
	}{
		{hexFloats, new([]byte), "[0] is the number 1.5"},
		{hexFloats, new(string), "is a list of 2"},
		{hexFloats, new(binaryBlob), "is an array of numbers"},
		{hexMatrix, new([]float32), "[0] is a list of 3"},
		{hexPrice, new(int), "is the number 19.90"},
		{hexPrice, new([]int), "is the number 19.90"},
		{hexUUID, new(int), "is the string"},
	} {
		if err := fromHex(tt.hex).Decode(tt.dst); err == nil || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%s into %T: got %v, want %q", tt.hex, tt.dst, err, tt.says)
		}
	}
}

// An HTTP caller or a MarshalCBOR method writes tags without the mark of an attachment.
func TestUnmarkedTagsAreReadAlike(t *testing.T) {
	for _, tt := range []struct {
		hex  string
		want any
	}{
		{"82 d840 41 07" + hexPrice, []any{[]any{int64(7)}, 19.9}},
		{"d84d 42 0100", []byte{1}},
		{hexPrice, json.Number("19.90")},
		{"d828 82 820202 84 05060708", [][]float64{{5, 6}, {7, 8}}},
		{hexPrice, 19.9},
		{hexFloats, []float32{1.5, 0.1}},
		{hexMatrix, [][]int{{1, 2, 3}, {4, 5, 6}}},
	} {
		marked := fromHex(tt.hex).Bytes()
		data, got := cborext.AppendUnmarked(nil, marked), reflect.New(reflect.TypeOf(tt.want))
		if err := (codec.CBOR{}).Decode(data, got.Interface()); err != nil || !reflect.DeepEqual(got.Elem().Interface(), tt.want) {
			t.Errorf("%s into %T: got %v, %v, want %v", tt.hex, tt.want, got.Elem(), err, tt.want)
		}
		if plain, _ := cborext.Plain(data, codec.CBOR{}); hex.EncodeToString(plain) != strings.ReplaceAll(tt.hex, " ", "") || len(data) != cborext.UnmarkedSize(marked) {
			t.Errorf("%s became %x", tt.hex, plain)
		}
	}
}

// invalidExtensions pairs well-formed CBOR with a part of its error.
var invalidExtensions = [][2]string{
	{"d855 43 000000", "whole elements"},
	{"d853 50 00000000000000000000000000000000", "not supported"},
	{"d84c 41 00", "one valid value"},
	{"d84c 43 312c32", "one valid value"},
	{"c5 82 190400 01", "must fit a float64"},
	{"c5 82 3a7fffffff 01", "must fit a float64"},
	{"c5 82 00 1b0020000000000001", "must fit a float64"},
	{"d828 82 8101 81 c601", "must be numbers"},
	{"d828 81 80", "must be a shape"},
	{"d828 82 8120 80", "non-negative"},
	{"d828 82 8102 d840 41 00", "cannot have 1 elements"},
	{"d828 82 82 1b8000000000000000 02 d840 40", "cannot have 0 elements"}, // the product overflows to 0
	{"d828 82 8101 41 00", "typed array or a list"},
	{"d828 82 8101 81 80", "must be numbers"},
	{"d828 82 8101 81 d840 41 00", "must be numbers"},
	{"d828 82 82 1a00f42400 00 d840 40", "too large"},
	{"d828 82 83 1bffffffffffffffff 1bffffffffffffffff 00 d840 40", "too large"},
	{"c4 81 01", "decimal fraction"},
	{"c4 82 01 f93e00", "decimal fraction"},
	{"c4 82 1b7fffffffffffffff 01", "decimal fraction"},
	{"d825 41 00", "16 bytes"},
}

func TestInvalidExtensions(t *testing.T) {
	for _, tt := range invalidExtensions {
		v := fromHex(tt[0])
		_, jsonErr := v.In(codec.JSON{})
		_, plainErr := cborext.Plain(v.Bytes(), codec.CBOR{})
		for _, err := range []error{jsonErr, plainErr, v.Decode(new(any)), v.Decode(new([]byte)), v.Decode(new([]codec.Value))} {
			if err == nil || !strings.Contains(err.Error(), tt[1]) {
				t.Errorf("%s: got %v, want %q", tt[0], err, tt[1])
			}
		}
	}
}

func TestUnknownTagsAreRejected(t *testing.T) {
	for data, dsts := range map[string][]any{
		"d81e 82 0103":          {new([]int), new([2]float64), new(json.RawMessage)}, // the rational number 1/3
		"d864 194e20":           {new(int), new(*float64), new(time.Duration)},       // a date in days
		"d9d9f7 d81e 82 0103":   {new([]int)},
		"d81e d9d9f7 82 0103":   {new([]int)},
		"c4 01":                 {new(int)},
		"c2 01":                 {new(int)},
		"d90102 a0":             {new(struct{}), new(map[string]int)},
		"81 d863 f6":            {new([]*int)},
		"a1 614e d863 6161":     {new(struct{ N string }), new(map[string]string)},
		"dbffffffffffffffff 01": {new(int)},
	} {
		v := fromHex(data)
		_, jsonErr := v.In(codec.JSON{})
		errs := []error{jsonErr, v.Decode(new(any))}
		for _, dst := range dsts {
			errs = append(errs, v.Decode(dst))
		}
		for k, err := range errs {
			if err == nil || !strings.Contains(err.Error(), "tag") {
				t.Errorf("%s, receiver %d: got error %v, want one about the tag", data, k, err)
			}
		}
	}
}

func TestUnknownTagReachesATypeThatReadsIt(t *testing.T) {
	var got struct {
		T *cbor.Tag
		R cbor.RawMessage
		V codec.Value
	}
	err := fromHex("a4 6152 d86301 6154 d86301 6156 d86301 6158 d86301").Decode(&got) // X is ignored
	const item = "\xd8\x63\x01"
	if err != nil || *got.T != (cbor.Tag{Number: 99, Content: int64(1)}) || string(got.R) != item || string(got.V.Bytes()) != item {
		t.Errorf("got %v and error %v, want 99(1) in each field", got, err)
	}
}

func TestGetInArrays(t *testing.T) {
	v := fromHex("a3 616d" + hexMatrix + "6170" + hexPrice + "6173 d828 82 820202 84 01 6161 1903e8 f6")
	for path, want := range map[string]string{
		"m/1": "d9004d46040005000600", "m/1/2": "06", "s/1": "d90028828102821903e8f6", "s/0/1": "6161",
		"m/2": "", "m/0/3": "", "m/0/0/0": "", "m/01": "", "m/x": "", "p/0": "", "x/0": "",
	} {
		steps := strings.Split(path, "/")
		index := codec.NewIndex(v)
		index.Get()
		one, ok := v.Get(steps...)
		indexed, _ := index.Get(steps...)
		all, _ := v.GetAll([][]string{{"m", "0"}, steps, steps})
		if ok != (want != "") || ok && hex.EncodeToString(one.Bytes()) != want || !reflect.DeepEqual([]codec.Value{indexed, all[1], all[2]}, []codec.Value{one, one, one}) {
			t.Errorf("%s: got %x, %t; indexed %s; together %s; want %s", path, one.Bytes(), ok, indexed, all, want)
		}
		if _, _, found := (codec.CBOR{}).Find(v.Bytes(), steps...); found {
			t.Errorf("Find found %s", path)
		}
	}
}

func TestArrayWithNaNHasNoJSON(t *testing.T) {
	const (
		elements = "d855 50 0000c03f 0000c07f 0000807f 000080ff" // float32 [1.5, NaN, +Inf, -Inf]
		longHead = "d828 9802 820202" + elements                 // with which older Python workers ask for null
	)
	for _, array := range []string{elements, "d828 82 820202" + elements, longHead} {
		if got, err := fromHex(array).In(codec.JSON{}); err == nil {
			t.Errorf("%s in JSON: got %s, want an error for its NaN", array, got)
		}
	}
	var rows [][]float32
	if err := fromHex(longHead).Decode(&rows); err != nil || fmt.Sprint(rows) != "[[1.5 NaN] [+Inf -Inf]]" {
		t.Errorf("decoding from CBOR: got %v, %v, want the elements unchanged", rows, err)
	}
	var element float32
	if part, _ := fromHex(longHead).Get("1", "0"); part.Decode(&element) != nil || fmt.Sprint(element) != "+Inf" {
		t.Errorf("decoding an element from CBOR: got %v, want +Inf", element)
	}
}

func TestGetAllLimitsCopies(t *testing.T) {
	// Bytes with the shape [1, 1, …, 65535], and a path to each depth.
	v := fromHex("d828 82 94" + strings.Repeat("01", 19) + "19ffff d840 59ffff" + strings.Repeat("07", 0xffff))
	var paths [][]string
	for depth := range 19 {
		paths = append(paths, strings.Split(strings.Repeat("0", depth+1), ""))
	}
	parts, found := v.GetAll(paths)
	copied := 0
	for _, part := range parts {
		copied += len(part.Bytes())
	}
	if !found[3] || found[18] || copied > 6*len(v.Bytes()) {
		t.Errorf("found %v, with %d bytes", found, copied)
	}
}

// FuzzExtensions checks that a value, its plain form and its parts agree.
func FuzzExtensions(f *testing.F) {
	for _, tt := range append(invalidExtensions, extensionCases...) {
		f.Add(cborext.AppendUnmarked(nil, fromHex(tt[0]).Bytes()))
	}
	f.Add([]byte("\xd8\x28\xd8\x41\x40"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if bytes.Contains(data, []byte{0xd9, 0}) {
			return // a forged mark
		}
		data = cborext.Mark(data)
		v := codec.Raw(codec.CBOR{}, data)
		plain, plainErr := cborext.Plain(data, codec.CBOR{})
		first, found := v.Get("0")
		_, _ = v.Decode(new([][]float32)), v.Decode(new(map[string]json.Number))
		tree, err := v.Any()
		if err != nil {
			return
		}
		if plainErr != nil || len(plain) > 8*len(data) {
			t.Fatalf("%x decodes, but its plain form is %x, %v", data, plain, plainErr)
		}
		if list, _ := tree.([]any); len(list) > 0 {
			if got, err := first.Any(); !found || err != nil || !sameTree(got, list[0]) {
				t.Fatalf("element 0 of %x is %v, %v, want %v", data, got, err, list[0])
			}
		}
		if got, err := codec.Raw(codec.CBOR{}, plain).Any(); !bytes.Contains(data, []byte{0x04, 0x82}) && (err != nil || !sameTree(got, tree)) {
			t.Fatalf("%x is %v, but its plain form is %v, %v", data, tree, got, err) // only decimals may differ
		}
	})
}

func BenchmarkTypedArray(b *testing.B) {
	const size = 10 << 20
	data := binary.BigEndian.AppendUint32([]byte{0xd9, 0, 0x55, 0x5a}, size)
	for i := range size / 4 {
		data = binary.LittleEndian.AppendUint32(data, math.Float32bits(float32(i)))
	}
	v := codec.Raw(codec.CBOR{}, data)
	for name, decode := range map[string]func() error{
		"float32": func() error { return v.Decode(new([]float32)) },
		"float64": func() error { return v.Decode(new([]float64)) },
		"copy":    func() error { return codec.CBOR{}.Decode(data, new(codec.Value)) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(size)
			for b.Loop() {
				if err := decode(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

package mpregproto

import (
	"encoding/base64"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mpreg/mpreg/internal/logging"
)

// decodeScalar decodes one value of a field that is not a message.
func decodeScalar(f protoreflect.FieldDescriptor, tree any) (protoreflect.Value, *mismatch) {
	switch f.Kind() {
	case protoreflect.BoolKind:
		if b, ok := tree.(bool); ok {
			return protoreflect.ValueOfBool(b), nil
		}
		return protoreflect.Value{}, wrongType(tree, "true or false")
	case protoreflect.StringKind:
		if s, ok := tree.(string); ok {
			return protoreflect.ValueOfString(s), nil
		}
		if t, ok := tree.(time.Time); ok { // a string in JSON
			return protoreflect.ValueOfString(t.Format(time.RFC3339Nano)), nil
		}
		return protoreflect.Value{}, wrongType(tree, "a string")
	case protoreflect.BytesKind:
		data, wrong := decodeBytes(tree)
		return protoreflect.ValueOfBytes(data), wrong
	case protoreflect.EnumKind:
		n, wrong := decodeEnum(f.Enum(), tree)
		return protoreflect.ValueOfEnum(n), wrong
	case protoreflect.FloatKind:
		x, wrong := decodeFloat(tree, 32)
		return protoreflect.ValueOfFloat32(float32(x)), wrong
	case protoreflect.DoubleKind:
		x, wrong := decodeFloat(tree, 64)
		return protoreflect.ValueOfFloat64(x), wrong
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		n, wrong := decodeInt(tree, 32)
		return protoreflect.ValueOfInt32(int32(n)), wrong
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		n, wrong := decodeUint(tree, 32)
		return protoreflect.ValueOfUint32(uint32(n)), wrong
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		n, wrong := decodeUint(tree, 64)
		return protoreflect.ValueOfUint64(n), wrong
	default:
		n, wrong := decodeInt(tree, 64)
		return protoreflect.ValueOfInt64(n), wrong
	}
}

func decodeKey(f protoreflect.FieldDescriptor, text string) (protoreflect.MapKey, *mismatch) {
	var tree any = text
	if f.Kind() == protoreflect.BoolKind && (text == "true" || text == "false") {
		tree = text == "true"
	}
	v, wrong := decodeScalar(f, tree)
	if wrong != nil {
		return protoreflect.MapKey{}, wrong
	}
	return v.MapKey(), nil
}

// decodeBytes accepts both base64 alphabets, with or without padding.
func decodeBytes(tree any) ([]byte, *mismatch) {
	switch x := tree.(type) {
	case []byte:
		return x, nil
	case string:
		encoding := base64.RawStdEncoding
		if strings.ContainsAny(x, "-_") {
			encoding = base64.RawURLEncoding
		}
		if data, err := encoding.DecodeString(strings.TrimRight(x, "=")); err == nil {
			return data, nil
		}
	}
	return nil, wrongType(tree, "a string in base64")
}

// decodeEnum accepts any number, because the sender may know more values.
func decodeEnum(d protoreflect.EnumDescriptor, tree any) (protoreflect.EnumNumber, *mismatch) {
	name, _ := tree.(string)
	if v := d.Values().ByName(protoreflect.Name(name)); v != nil {
		return v.Number(), nil
	}
	if n, wrong := decodeInt(tree, 32); wrong == nil || tree == nil && d.FullName() == nullName {
		return protoreflect.EnumNumber(n), nil
	}
	return 0, wrongType(tree, "a number or one of "+logging.Truncate(strings.Join(enumNames(d), ", ")))
}

func enumNames(d protoreflect.EnumDescriptor) []string {
	names := make([]string, d.Values().Len())
	for i := range names {
		names[i] = string(d.Values().Get(i).Name())
	}
	return names
}

func decodeInt(tree any, bits int) (int64, *mismatch) {
	hi := int64(math.MaxInt64) >> (64 - bits)
	if n, ok := tree.(int64); ok && -hi-1 <= n && n <= hi {
		return n, nil
	}
	n, err := strconv.ParseInt(integerText(tree), 10, bits)
	if err != nil {
		return 0, wrongType(tree, fmt.Sprintf("a whole number from %d to %d", -hi-1, hi))
	}
	return n, nil
}

func decodeUint(tree any, bits int) (uint64, *mismatch) {
	hi := uint64(math.MaxUint64) >> (64 - bits)
	if n, ok := tree.(int64); ok && n >= 0 && uint64(n) <= hi {
		return uint64(n), nil
	}
	n, err := strconv.ParseUint(integerText(tree), 10, bits)
	if err != nil {
		return 0, wrongType(tree, fmt.Sprintf("a whole number from 0 to %d", hi))
	}
	return n, nil
}

// integerText returns a string as it is and a number in decimal. It returns "" for other values,
// including a float so large that parsing may have rounded it.
func integerText(tree any) string {
	switch x := tree.(type) {
	case string:
		return x
	case int64, uint64:
		return fmt.Sprint(x)
	case float64:
		if math.Abs(x) < 1<<53 {
			return strconv.FormatFloat(x, 'f', -1, 64)
		}
	}
	return ""
}

func decodeFloat(tree any, bits int) (float64, *mismatch) {
	var text string
	switch x := tree.(type) {
	case float64:
		if bits == 64 || float64(float32(x)) == x {
			return x, nil
		}
		text = strconv.FormatFloat(x, 'g', -1, 64) // the original digits; a conversion would round twice
	case string:
		text = x
	case int64, uint64, *big.Int:
		text = fmt.Sprint(x)
	}
	x, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return 0, wrongType(tree, fmt.Sprintf("a number within the range of float%d", bits))
	}
	return x, nil
}

// wrongType describes a value in JSON terms, because callers may use any language.
func wrongType(tree any, want string) *mismatch {
	var got string
	switch x := tree.(type) {
	case nil:
		got = "null"
	case bool:
		got = strconv.FormatBool(x)
	case string:
		got = "the string " + strconv.Quote(logging.Truncate(x))
	case []byte:
		got = "bytes"
	case time.Time:
		got = "a time"
	case []any:
		got = "a list of " + strconv.Itoa(len(x))
	case map[string]any, map[any]any:
		got = "an object"
	default:
		got = "the number " + logging.Truncate(fmt.Sprint(x))
	}
	return mismatchf("is %s, and must be %s", got, want)
}

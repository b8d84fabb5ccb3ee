package specimen

import (
	"encoding/json"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"
)

// tags has each option that a codec reads by itself, because a second option could hide that the first has stopped
// working. Only then come the combinations in which one overrides another.
var tags = map[string]reflect.StructTag{
	"none":         ``,
	"name":         `json:"f"`,
	"invalid-name": `json:"a\\b"`,
	"dash-name":    `json:"-,"`,
	"hidden":       `json:"-"`,
	"omitempty":    `json:",omitempty"`,
	"omitzero":     `json:",omitzero"`,
	"string":       `json:",string"`,
	"keyasint":     `json:"1,keyasint"`,

	"cbor-name":      `cbor:"c"`,
	"cbor-hidden":    `cbor:"-"`,
	"cbor-omitempty": `cbor:",omitempty"`,
	"cbor-omitzero":  `cbor:",omitzero"`,
	"cbor-string":    `cbor:",string"`,
	"cbor-keyasint":  `cbor:"1,keyasint"`,
	"cbor-toarray":   toArray,

	"omitempty-omitzero":  `json:",omitempty,omitzero"`,
	"omitempty-string":    `json:",omitempty,string"`,
	"name-cbor-name":      `json:"f" cbor:"c"`,
	"hidden-cbor-name":    `json:"-" cbor:"c"`,
	"omitempty-cbor-name": `json:",omitempty" cbor:"c"`,
}

// toArray applies to a whole struct, and belongs on a blank field.
const toArray = `cbor:",toarray"`

// A content is the value of a tagged field.
type content struct {
	value    reflect.Value // has the static type of the field
	embedded bool
}

func field[T any](v T) content { return content{value: reflect.ValueOf(&v).Elem()} }

func embedded[T Part | *Part](v T) content { return content{reflect.ValueOf(v), true} }

// A Part is a struct without methods. It is exported so that reflection can embed it.
type Part struct{ N int }

// unset and unsetByPointer count as zero if they are negative, so "omitzero" and "omitempty" disagree about them.
type (
	unset          int
	unsetByPointer int
)

func (u unset) IsZero() bool           { return u < 0 }
func (u *unsetByPointer) IsZero() bool { return *u < 0 }

// contents has each kind of type as nil, as empty or zero, and filled, as far as it can be.
var contents = map[string]content{
	"nil-map":      field(map[string]int(nil)),
	"empty-map":    field(map[string]int{}),
	"filled-map":   field(map[string]int{"a": 0}),
	"nil-slice":    field([]int(nil)),
	"empty-slice":  field([]int{}),
	"filled-slice": field([]int{0}),
	"empty-array":  field([0]int{}),
	"zero-array":   field([2]int{}),
	"filled-array": field([2]int{0, 1}),
	"nil-bytes":    field([]byte(nil)),
	"empty-bytes":  field([]byte{}),
	"filled-bytes": field([]byte{0}),
	"nil-raw":      field(json.RawMessage(nil)),
	"empty-raw":    field(json.RawMessage{}),
	"null-raw":     field(json.RawMessage(`null`)),
	"filled-raw":   field(json.RawMessage(`{"a":1}`)),

	"nil-pointer":            field((*int)(nil)),
	"pointer-to-zero":        field(new(0)),
	"pointer-to-empty-slice": field(&[]int{}),
	"pointer-to-zero-time":   field(&time.Time{}),
	"filled-pointer":         field(new("a")),
	"nil-any":                field[any](nil),
	"any-with-nil-pointer":   field[any]((*int)(nil)),
	"any-with-zero":          field[any](int64(0)),
	"any-with-empty-map":     field[any](map[string]any{}),
	"filled-any":             field[any]("a"),

	"empty-string":  field(""),
	"filled-string": field("a"),
	"quoted-string": field(`"1"`),
	"zero-int":      field(0),
	"filled-int":    field(-1),
	"zero-uint":     field(uint64(0)),
	"filled-uint":   field(uint64(math.MaxUint64)),
	"zero-float":    field(0.0),
	"minus-0-float": field(math.Copysign(0, -1)),
	"filled-float":  field(0.5),
	"empty-number":  field(json.Number("")),
	"filled-number": field(json.Number("1.5")),
	"false":         field(false),
	"true":          field(true),

	"empty-struct":            field(struct{}{}),
	"zero-struct":             field(Part{}),
	"filled-struct":           field(Part{1}),
	"zero-embedded":           embedded(Part{}),
	"filled-embedded":         embedded(Part{1}),
	"nil-embedded-pointer":    embedded((*Part)(nil)),
	"filled-embedded-pointer": embedded(&Part{1}),
	"zero-time":               field(time.Time{}),
	"zoned-zero-time":         field(time.Time{}.In(time.FixedZone("", 3600))), // only its method knows that it is zero
	"filled-time":             field(moment),

	// These have methods that a tag could use or bypass.
	"zero-address":            field(netip.Addr{}), // its text is empty
	"filled-address":          field(netip.IPv6Loopback()),
	"zero-with-iszero":        field(unset(0)),
	"unset-with-iszero":       field(unset(-1)),
	"unset-with-pointer-test": field(unsetByPointer(-1)),
	"nil-map-with-json":       field(MapJSON(nil)),
	"empty-map-with-json":     field(MapJSON{}),
	"empty-slice-with-text":   field(SliceText{}),
	"zero-int-with-text":      field(IntText(0)),
	"zero-int-with-cbor":      field(IntCBOR(0)),
}

// A Tagged is a struct with one tagged field. An untagged field follows, which must not be affected if the first is omitted.
type Tagged struct {
	Name  string // of the tag and the content, as in "omitempty:empty-map"
	Value any
}

// AllTagged returns each tag on each content, sorted by name.
func AllTagged() (all []Tagged) {
	for tagName, tag := range tags {
		for contentName, c := range contents {
			first := reflect.StructField{Name: "F", Type: c.value.Type(), Anonymous: c.embedded}
			if c.embedded {
				first.Name = "Part"
			}
			v := reflect.New(taggedStruct(tag, first)).Elem()
			v.Field(0).Set(c.value)
			v.FieldByName("Last").SetInt(1)
			all = append(all, Tagged{tagName + ":" + contentName, v.Interface()})
		}
	}
	slices.SortFunc(all, func(a, b Tagged) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func taggedStruct(tag reflect.StructTag, first reflect.StructField) reflect.Type {
	fields := []reflect.StructField{first, {Name: "Last", Type: reflect.TypeFor[int]()}}
	if tag == toArray {
		blank := reflect.StructField{Name: "_", PkgPath: reflect.TypeFor[Part]().PkgPath(), Type: reflect.TypeFor[struct{}](), Tag: tag}
		return reflect.StructOf(append(fields, blank))
	}
	fields[0].Tag = tag
	return reflect.StructOf(fields)
}

package protohook

import "reflect"

// A Field locates a field of a message in its generated struct. The codecs read and write such fields directly,
// which is several times as fast as the reflection of the protobuf library.
type Field struct {
	Name     string // its key
	JSONName string // another key that decoding accepts
	Index    int    // of the struct field; for a member of a oneof, of the oneof

	Type    reflect.Type
	Wrapper reflect.Type // for a member of a oneof: the pointer type that the oneof then holds
	Enum    *Enum        // if the field, or its elements, are enums

	Nullable    bool // nil means that it is unset, not that it is empty
	NullIsValue bool // null sets it
}

// An Enum holds the names of an enum's values.
type Enum struct {
	Names   map[int32]string
	Numbers map[string]int32
}

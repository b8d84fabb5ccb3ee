// Package mirrorhook tells the codecs about the mirror types of "mpreggen -exact", which package mirror cannot do directly
// because it imports them.
//
// A struct has two forms: its public JSON and its mirror. Decoders ignore unknown keys, so a value in the wrong form would arrive
// with zeros in it. The codecs reject such a value if its destination is a mirror, or if it may come from an exact function.
package mirrorhook

import (
	"reflect"
	"sync"
)

// A Mirror says how a mirror struct differs from the public JSON of its original.
type Mirror struct {
	// Embedded maps the lowercase key of each promoted field to the key of the object in which the mirror has it.
	Embedded map[string]string

	// Unrelated is set if the two forms need not share a key.
	Unrelated bool
}

// mirrors holds what Declare has recorded: reflect.Type → *Mirror.
var mirrors sync.Map

// Declare records that t is a mirror.
func Declare(t reflect.Type, m *Mirror) { mirrors.Store(t, m) }

// Of returns nil unless t has been declared.
func Of(t reflect.Type) *Mirror {
	stored, _ := mirrors.Load(t)
	m, _ := stored.(*Mirror)
	return m
}

// FromExact wraps the destination of DecodeArgument or DecodeResult if the value may come from an exact function.
type FromExact struct{ Dst any }

package mirrorhook

import (
	"errors"
	"reflect"
	"sync/atomic"
)

// A View lets JSON and CBOR write and read a value as they would its mirror, without making that copy. A type that is its own
// mirror, and that has no rule for what may be sent, needs none: its View is nil.
//
// A view handles only the usual values. The codecs decline any other, and its mirror then decides the outcome, so each error
// and each special case has one implementation.
type View struct {
	Original, Mirror reflect.Type
	Converter

	// Elem and Fields describe the parts. Fields has the indexes of the mirror's fields.
	Elem   *View
	Fields []Field

	Accepts func(v reflect.Value) bool // reports whether the encoder may write v; nil if it always may

	IsCopied  bool // the codecs convert this part, as they must if its mirror has another structure
	ReadsJSON bool // the type decodes itself from JSON, of which CBOR may change anything but a plain string

	derived [2][2]atomic.Value // see Derive
}

// SetParts completes a view. The views of recursive types refer to each other, so they cannot be built in one step.
func (v *View) SetParts(elem *View, fields []Field) { v.Elem, v.Fields = elem, fields }

// Derive caches what package codec builds from v for one codec and direction.
func Derive[T any](v *View, inCBOR, decoding bool, build func() *T) *T {
	index := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	cache := &v.derived[index(inCBOR)][index(decoding)]
	built, ok := cache.Load().(*T)
	if !ok {
		built = build()
		cache.Store(built)
	}
	return built
}

// A Converter copies values to and from their mirrors.
type Converter interface {
	MirrorOf(v reflect.Value) (any, error)
	FromMirror(dst, m reflect.Value) error
	HasZeroMirror(v reflect.Value) bool
}

// A Field is the counterpart of a mirror's field.
type Field struct {
	Index int
	View  *View
}

// Viewed is a value with its view. JSON and CBOR can encode a pointer to it, and DecodeArgument and DecodeResult can decode into
// one whose value is zero. Any error then means only that the caller must use the mirror.
type Viewed struct {
	View  *View
	Value reflect.Value
}

// With replaces the value of x, as for the next item of a stream, and returns x.
func (x *Viewed) With(v reflect.Value) *Viewed {
	x.Value = v
	return x
}

// MaxDepth limits the nesting of a value that is encoded through a view. A deeper one may have a cycle, which the conversion to its
// mirror finds without writing the same parts again and again.
const MaxDepth = 24

// ErrNeedsMirror is the error with which a codec declines a [Viewed].
var ErrNeedsMirror = errors.New("the value must be converted to or from its mirror")

package mpreg

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// A connection knows only the codecs that its client or node was created with. A value in a codec from [UseCodec] thus
// arrives in an unknown one of the same name.

// recognize returns v in the call's codec if it arrived so.
func (o *callOptions) recognize(v Value) Value {
	if unknown, ok := v.Codec().(wire.UnknownCodec); ok && o.codec != nil && unknown.Name() == o.codec.Name() {
		return codec.Raw(o.codec, v.Bytes())
	}
	return v
}

// recognizeResults is like recognize for the results of r.
func (o *callOptions) recognizeResults(r *wire.Response) *wire.Response {
	if o.codec == nil || wire.IsBuiltin(o.codec) {
		return r
	}
	return r.MapValues(o.recognize)
}

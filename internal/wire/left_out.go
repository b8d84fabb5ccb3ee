package wire

// LeftOut describes a failed optional command whose result was replaced by its fallback.
type LeftOut struct {
	Name  string `json:"name"`          // command name
	Loc   string `json:"loc,omitempty"` // loc of the failed call, for a fan-out command
	Error *Error `json:"error"`
}

// leftOut appends the "left_out" field of a response.
func (b *limitedWriter) leftOut(list []LeftOut) {
	b.literal(`,"left_out":[`)
	for i := range list {
		if i > 0 {
			b.literal(",")
		}
		b.literal(`{"name":`)
		b.string(list[i].Name)
		if list[i].Loc != "" {
			b.literal(`,"loc":`)
			b.string(list[i].Loc)
		}
		b.literal(`,"error":`)
		b.buf = appendError(b.buf, list[i].Error)
		b.literal("}")
	}
	b.literal("]")
}

// leftOut writes the content of a tagLeftOut TLV.
func (f *Frame) leftOut(list []LeftOut) error {
	f.count(len(list))
	for i := range list {
		f.str(list[i].Name)
		f.str(list[i].Loc)
		var failure Frame
		if err := failure.error(list[i].Error); err != nil {
			return err
		}
		f.nested(&failure)
	}
	return nil
}

// leftOut is the inverse of Frame.leftOut.
func (d *frameReader) leftOut() []LeftOut {
	const minSize = 3 // one length prefix per field
	list := make([]LeftOut, d.count("left_out", minSize))
	for i := range list {
		list[i].Name, list[i].Loc = d.name("left_out"), d.str("left_out")
		data := d.bytes("left_out")
		if d.err != nil {
			return nil
		}
		d.nested(data, func() { list[i].Error = d.error() })
	}
	return list
}

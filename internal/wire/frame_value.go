package wire

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext/packed"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// The first byte of an encoded value identifies its codec.
const (
	valueNull  = 0
	valueJSON  = 1
	valueCBOR  = 2
	valueNamed = 3
	valueLease = 4 // see [Lease]
	valueInput = 5 // see [Input]; only among the positional arguments of a CALL
)

// maxCodecName is the maximum length of a codec name, in bytes.
const maxCodecName = 32

// value writes v in its own codec. It rejects leases, because the receiver of an argument
// or stream item cannot fetch them.
func (f *Frame) value(v codec.Value) error {
	data := v.Bytes()
	switch name := v.Codec().Name(); name {
	case "json":
		if string(data) == "null" {
			f.buf = append(f.buf, valueNull)
			return nil
		}
		f.buf = append(f.buf, valueJSON)
	case "cbor":
		f.buf = append(f.buf, valueCBOR)
	case cborext.BinaryName, packed.Name:
		f.buf = append(f.buf, valueNamed, byte(len(name)))
		f.buf = append(f.buf, name...)
	default:
		if LeaseOf(v) != nil {
			return errLease
		}
		if InputOf(v) != nil {
			return errInput
		}
		if !isCodecName(name) {
			return fmt.Errorf("invalid codec name %q: codec names must be 1 to %d characters from a-z, 0-9, '.', '+' and '-'", truncate(name), maxCodecName)
		}
		f.buf = append(f.buf, valueNamed)
		f.str(name)
	}
	f.bytes(data)
	return nil
}

// args writes the positional arguments of c.
func (f *Frame) args(c *Command) error {
	f.count(len(c.Args))
	for i := range c.Args {
		err := f.value(c.Args[i])
		switch {
		case err == nil:
		case InputOf(c.Args[i]) != nil:
			f.buf = append(f.buf, valueInput)
		default:
			return c.notExecuted(errorf(rpcerr.InvalidArgument, "cannot encode args[%d]: %v", i, err))
		}
	}
	return nil
}

// kwargs writes the keyword arguments of c.
func (f *Frame) kwargs(c *Command) error {
	f.count(len(c.Kwargs))
	if len(c.Kwargs) == 0 {
		return nil // the common case; collecting keys would add 10% to a call
	}
	var scratch [8]string // avoids an allocation for most calls
	for _, key := range appendSortedKeys(scratch[:0], c.Kwargs) {
		f.str(key)
		if err := f.value(c.Kwargs[key]); err != nil {
			return c.notExecuted(errorf(rpcerr.InvalidArgument, "cannot encode keyword %q: %v", key, err))
		}
	}
	return nil
}

// value reads a value. The result aliases the frame.
func (d *frameReader) value(field string) codec.Value {
	switch number := d.u8(field); number {
	case valueNull:
		return codec.Value{}
	case valueJSON:
		return codec.Raw(codec.JSON{}, d.encoded(field))
	case valueCBOR:
		return codec.Raw(codec.CBOR{}, d.encoded(field))
	case valueNamed:
		c := d.codec(field)
		return codec.Raw(c, d.bytes(field))
	case valueLease:
		return d.lease(field)
	default:
		d.fail(field, "has unknown codec number %d", number)
		return codec.Value{}
	}
}

// encoded reads the bytes of a JSON or CBOR value, which must not be empty.
func (d *frameReader) encoded(field string) []byte {
	data := d.bytes(field)
	if len(data) == 0 {
		d.fail(field, "has a zero-length value")
	}
	return data
}

// codec reads a codec name and looks it up.
func (d *frameReader) codec(field string) codec.Codec {
	text := d.bytes(field)
	switch string(text) {
	case "json":
		return codec.JSON{}
	case "cbor":
		return codec.CBOR{}
	case packed.Name:
		return Packed
	case cborext.BinaryName: // saves an allocation
		return d.lookUp(cborext.BinaryName)
	}
	name := string(text)
	if !isCodecName(name) {
		d.fail(field, "has invalid codec name %q: codec names must be 1 to %d characters from a-z, 0-9, '.', '+' and '-'", truncate(name), maxCodecName)
		return codec.JSON{}
	}
	return d.lookUp(name)
}

// lookUp returns the codec with a valid name.
func (d *frameReader) lookUp(name string) codec.Codec {
	if d.codecs != nil {
		if c := d.codecs(name); c != nil {
			return c
		}
	}
	return UnknownCodec{name}
}

func isCodecName(name string) bool {
	for i := range len(name) {
		c := name[i]
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '.' && c != '+' && c != '-' {
			return false
		}
	}
	return name != "" && len(name) <= maxCodecName
}

// toValidUTF8 replaces invalid UTF-8 with U+FFFD, as in JSON messages, so that any string
// can be sent.
func toValidUTF8(s string) string {
	if isASCII(s) || utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}

package protoscan

import (
	"fmt"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// CheckTypes returns an error unless this program can convert the messages with the given full names.
func CheckTypes(names []string) error {
	for _, name := range names {
		if protohook.Messages() == nil {
			return wire.MissingCodec(cborext.BinaryName)
		}
		if !protohook.Messages().Has(name) {
			return fmt.Errorf("%w %q: import its Go package on this side too", cborext.ErrUnknownType, logging.Truncate(name))
		}
	}
	return nil
}

// ForWorker converts a value from the binary codec to CBOR, in which fields have names. It fails if a message has a field
// that this program cannot name.
func ForWorker(v codec.Value) (codec.Value, error) {
	converted, err := v.In(codec.CBOR{})
	if err != nil {
		return codec.Value{}, err
	}
	if err := protohook.Messages().CheckKnown(v.Bytes()); err != nil {
		return codec.Value{}, err
	}
	return converted, nil
}

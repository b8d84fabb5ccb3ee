package mpregproto

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/mpreg/mpreg/internal/wire/cborext"
)

func (binaryAdapter) Name(message any) string {
	if d := reflectMessage(message).Descriptor(); d != nil {
		return string(d.FullName())
	}
	return ""
}

func (binaryAdapter) Has(name string) bool {
	_, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
	return err == nil
}

func (binaryAdapter) HasUnknown(message any) bool {
	m := reflectMessage(message)
	return m.Descriptor() != nil && hasUnknown(m, maxWireDepth)
}

func (a binaryAdapter) CheckKnown(data []byte) error {
	for i := cborext.NextMessage(data, 0); i >= 0; {
		end := cborext.ItemEnd(data, i)
		if end < 0 {
			return errors.New("malformed message")
		}
		if cborext.MessageKindOf(data[i:]) != cborext.EnumValue {
			message, err := a.Resolve(data[i:end])
			if err != nil {
				return err
			}
			m := protoadapt.MessageV2Of(message.(protoadapt.MessageV1)).ProtoReflect() //nolint:forcetypeassert // as Resolve returns it
			if hasUnknown(m, maxWireDepth) {
				return fmt.Errorf("%w: the message has fields that this side's %s lacks, and that would be lost",
					cborext.ErrUnknownType, m.Descriptor().FullName())
			}
		}
		i = cborext.NextMessage(data, end)
	}
	return nil
}

// hasUnknown reports whether m or a message within it has unknown fields. It does not look into an Any.
func hasUnknown(m protoreflect.Message, depthLeft int) bool {
	found := len(m.GetUnknown()) > 0
	if found || depthLeft == 0 {
		return found
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil, f.IsMap() && f.MapValue().Message() == nil:
		case f.IsMap():
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
				found = hasUnknown(v.Message(), depthLeft-1)
				return !found
			})
		case f.IsList():
			for i := 0; i < v.List().Len() && !found; i++ {
				found = hasUnknown(v.List().Get(i).Message(), depthLeft-1)
			}
		default:
			found = hasUnknown(v.Message(), depthLeft-1)
		}
		return !found
	})
	return found
}

package wire

import "fmt"

// DecodeCancel decodes and validates a "cancel" message. Errors are of type *rpcerr.Error.
func DecodeCancel(data []byte) (*Cancel, error) { return decodeAndValidate[Cancel](data) }

// AppendCancel appends a "cancel" message.
func AppendCancel(dst []byte, u string) []byte {
	return append(appendString(append(dst, `{"role":"cancel","u":`...), u), '}')
}

// DecodeAuth decodes and validates an "auth" message. Errors are of type *rpcerr.Error.
func DecodeAuth(data []byte) (*Auth, error) { return decodeAndValidate[Auth](data) }

// AppendMove appends a "move" message.
func AppendMove(dst []byte, m *Move) []byte {
	return fmt.Appendf(dst, `{"role":"move","home":%q,"condition":%q,"dials":%d}`, m.Home, m.Condition, m.Dials)
}

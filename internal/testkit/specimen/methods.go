package specimen

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/fxamacker/cbor/v2"
)

// money underlies the generated structs. Only a method can carry its cents.
type money struct {
	Currency string
	cents    int
}

// The generated types do not inherit these methods, but their own methods call them.

func (m money) MarshalText() ([]byte, error) { return fmt.Append(nil, m.cents, " ", m.Currency), nil }

func (m *money) UnmarshalText(text []byte) error {
	_, err := fmt.Sscan(string(text), &m.cents, &m.Currency)
	return err
}

// format returns x as text with a label. Each pair of methods has its own label, so that a value which is
// written by one pair and read by another is an error.
func format(label string, x any) []byte {
	text, _ := json.Marshal(x) // the underlying types cannot fail
	return append([]byte(label+":"), text...)
}

// parse is the inverse of format.
func parse(label string, text []byte, dst any) error {
	content, ok := bytes.CutPrefix(text, []byte(label+":"))
	if !ok {
		return fmt.Errorf("the %s method got %q", label, text)
	}
	return json.Unmarshal(content, dst)
}

func parseJSON(label string, data []byte, dst any) error { //nolint:unparam // the other label needs Go 1.27
	var text string
	if err := json.Unmarshal(data, &text); err != nil {
		return err
	}
	return parse(label, []byte(text), dst)
}

// parseCBOR accepts text or bytes, as the types of Kubernetes do.
func parseCBOR(label string, data []byte, dst any) error {
	var content any
	if err := cbor.Unmarshal(data, &content); err != nil {
		return err
	}
	return parse(label, fmt.Appendf(nil, "%s", content), dst)
}

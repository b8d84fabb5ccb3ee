package engine

import (
	"fmt"

	"github.com/mpreg/mpreg/internal/redact"
)

// Libraries put contexts into errors and logs, so a Scope must not print the request's headers.

// String implements [fmt.Stringer].
func (*Scope) String() string { return redact.Opaque{}.String() }

// Format implements [fmt.Formatter].
func (*Scope) Format(f fmt.State, verb rune) { redact.Opaque{}.Format(f, verb) }

// MarshalJSON implements [encoding/json.Marshaler].
func (*Scope) MarshalJSON() ([]byte, error) { return redact.Opaque{}.MarshalJSON() }

package older

import (
	"fmt"
	"slices"
)

var statuses = []string{"open", "paid"}

// MarshalText returns the name.
func (s Status) MarshalText() ([]byte, error) { return []byte(statuses[s]), nil }

// UnmarshalText reads a name.
func (s *Status) UnmarshalText(text []byte) error {
	if *s = Status(slices.Index(statuses, string(text))); *s < 0 {
		return fmt.Errorf("no status %q", text)
	}
	return nil
}

package session

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestRejectionWarningsAreLimited(t *testing.T) {
	for _, tt := range []struct {
		name string
		err  func(i int) error
		want int
	}{
		{"one cause", func(i int) error { return errors.Join(io.EOF, fmt.Errorf("token %d: %w", i, io.ErrClosedPipe)) }, 1},
		{"varying causes", func(i int) error { return fmt.Errorf("token %d", i) }, maxRejectionLogs},
	} {
		m := newTestManager()
		for _, addr := range []string{"127.0.0.1:1", "127.0.0.2:1"} {
			warnings := 0
			for i := range 100 {
				if m.isNewRejection(addr, tt.err(i)) {
					warnings++
				}
			}
			if warnings != tt.want {
				t.Errorf("%s, %s: %d warnings, want %d", tt.name, addr, warnings, tt.want)
			}
		}
	}
}

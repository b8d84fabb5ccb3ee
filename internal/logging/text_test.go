package logging_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/logging"
)

func TestTruncateTo(t *testing.T) {
	for limit, want := range []string{"", "a", "a", "aü", "aüb", "aüb"} {
		if got := logging.TruncateTo("aüb", limit); got != want {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}

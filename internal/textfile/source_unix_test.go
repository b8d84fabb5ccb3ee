//go:build unix

package textfile_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/textfile"
)

func TestPipeIsReadOnce(t *testing.T) {
	name := filepath.Join(t.TempDir(), "token")
	must(t, syscall.Mkfifo(name, 0o600))
	loads := 0
	source, err := textfile.Open(func() (int, error) {
		loads++
		return loads, os.Chtimes(name, modTime, modTime) // as the writer does
	}, name)
	must(t, err)
	if got := source.Refresh(slog.New(slog.DiscardHandler)); got != 1 {
		t.Errorf("got %d loads, want 1", got)
	}
}

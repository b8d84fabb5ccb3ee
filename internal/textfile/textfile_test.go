package textfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/mpreg/mpreg/internal/textfile"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDecodeEncodings(t *testing.T) {
	for _, tt := range []struct{ name, in, want string }{
		{"empty", "", ""},
		{"one byte", "a", "a"},
		{"UTF-8", "aé\r\n", "aé\r\n"},
		{"UTF-8 with BOM", "\ufeffaé", "aé"},
		{"only a BOM", "\ufeff", ""},
		{"interior BOM is kept", "a\ufeff", "a\ufeff"},
		{"invalid UTF-8 is kept", "a\xff", "a\xff"},
		{"UTF-16LE", "a\x00\xe9\x00", "aé"},
		{"UTF-16BE", "\x00a\x00\xe9", "aé"},
		{"UTF-16LE with BOM", "\xff\xfea\x00\xe9\x00", "aé"},
		{"UTF-16BE with BOM", "\xfe\xff\x00a\x00\xe9", "aé"},
		{"UTF-16 with two BOMs", "\xff\xfe\xff\xfea\x00", "a"},
		{"surrogate pair", "\xff\xfe\x3d\xd8\x00\xde", "\U0001f600"},
		{"truncated UTF-16", "a\x00b", "a\ufffd"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := textfile.Decode([]byte(tt.in))
			if err != nil || string(got) != tt.want {
				t.Errorf("Decode(%q) = %q, %v; want %q", tt.in, got, err, tt.want)
			}
		})
	}
}

func TestRead(t *testing.T) {
	name := filepath.Join(t.TempDir(), "token")
	if _, err := textfile.Read(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: got %v, want fs.ErrNotExist", err)
	}
	must(t, os.WriteFile(name, []byte("\xff\xfeo\x00k\x00"), 0o600))
	if got, err := textfile.Read(name); err != nil || string(got) != "ok" {
		t.Errorf(`Read() = %q, %v; want "ok"`, got, err)
	}
}

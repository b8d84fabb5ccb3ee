package access_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/access"
)

func TestLegacyCodePage(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "access.toml")
	if err := os.WriteFile(filepath.Join(dir, "keys.json"), []byte("{\"keys\": [\n{\"kty\": \"oct\", \"k\": \"AA\", \"kid\": \"Z\xfcrich\"}]}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"[[caller]]\nname = \"J\xfcrgen\"\n":                            "access.toml: line 2 is not valid UTF-8",
		"[jwt]\nissuer = \"a\"\naudience = \"b\"\nkeys = \"keys.json\"": "keys.json: line 2 is not valid UTF-8",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := access.Open(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// eachStored runs test for each sample in a directory, with the expectations that NAME.want.json has for NAME.json. A sample is
// named after the commit that introduced its format. Users keep their files, so a sample must never change.
func eachStored[T any](t *testing.T, directory string, test func(t *testing.T, sample string, want T)) {
	files, err := os.ReadDir(directory)
	must(t, err)
	for _, file := range files {
		if strings.HasSuffix(file.Name(), ".want.json") {
			continue
		}
		t.Run(file.Name(), func(t *testing.T) {
			sample := filepath.Join(directory, file.Name())
			test(t, sample, decodeExactly[T](t, readStored(t, strings.TrimSuffix(sample, ".json")+".want.json")))
		})
	}
}

func readStored(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	must(t, err)
	return data
}

// decodeExactly keeps the text of numbers, and rejects unknown fields.
func decodeExactly[T any](t *testing.T, data []byte) (v T) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&v); err != nil {
		t.Fatalf("decoding %s: %v", data, err)
	}
	return v
}

// TestStoredContexts lists each sample, and then adds and removes a context. That also checks the tokens, which the list hides.
func TestStoredContexts(t *testing.T) {
	eachStored(t, "testdata/stored/contexts", func(t *testing.T, sample string, want []map[string]any) {
		stored, file := readStored(t, sample), filepath.Join(t.TempDir(), "contexts.json")
		must(t, os.WriteFile(file, stored, 0o600))
		t.Setenv("MPREG_CONTEXT_FILE", file)
		if diff := cmp.Diff(want, decoded[[]map[string]any](t, "context", "list")); diff != "" {
			t.Errorf("the list (-want +got):\n%s", diff)
		}
		expect(t, exitOK, "added", "context", "set", "added", "--url", "wss://added.example.com")
		expect(t, exitOK, "prod*", "context", "remove", "added")
		if diff := cmp.Diff(string(stored), string(readStored(t, file))); diff != "" {
			t.Errorf("the rewritten file (-want +got):\n%s", diff)
		}
	})
}

package config

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestStoredEnvFiles reads a sample of each format, named after the commit that introduced it. NAME.want.json is the Config
// that this commit read from NAME.env. Users keep their files, so a sample must never change.
func TestStoredEnvFiles(t *testing.T) {
	const directory = "testdata/stored/env"
	files, err := os.ReadDir(directory)
	testkit.Must(t, err)
	for _, file := range files {
		name := file.Name()
		if strings.HasSuffix(name, ".want.json") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			sample, err := os.ReadFile(filepath.Join(directory, name))
			testkit.Must(t, err)
			text, err := os.ReadFile(filepath.Join(directory, strings.TrimSuffix(name, ".env")+".want.json"))
			testkit.Must(t, err)
			var want Config
			decoder := json.NewDecoder(bytes.NewReader(text))
			decoder.DisallowUnknownFields()
			testkit.Must(t, decoder.Decode(&want))

			t.Chdir(t.TempDir())
			testkit.Must(t, os.WriteFile(dotEnv, sample, 0o600))
			got, err := FromEnv()
			envWarnings.Store(nil) // or the node of a later test would log them
			testkit.Must(t, err)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

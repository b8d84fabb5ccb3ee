package config

import (
	"encoding/hex"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// dotenv/testdata/README.md describes the vectors.
func TestDotenvVectors(t *testing.T) {
	data, err := os.ReadFile("dotenv/testdata/vectors.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors []struct {
		Text    string            `json:"text"`
		Hex     string            `json:"hex"`
		Values  map[string]string `json:"values"`
		Errors  []string          `json:"errors"`
		Literal []string          `json:"literal"`
	}
	if err := json.Unmarshal(data, &vectors); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	t.Setenv("SET", "of the environment")
	for _, v := range vectors {
		file, err := hex.DecodeString(v.Hex)
		if err != nil {
			t.Fatal(err)
		}
		file = append(file, v.Text...)
		if err := os.WriteFile(dotEnv, file, 0o600); err != nil {
			t.Fatal(err)
		}
		env, err := readEnvironment()
		if err != nil {
			t.Fatalf("%q: %v", file, err)
		}
		decoded := cmp.Transformer("decoded", func(s string) string { return strings.ToValidUTF8(s, "\ufffd") })
		if diff := cmp.Diff(v.Values, env.file.Values, decoded); diff != "" {
			t.Errorf("%q (-want +got):\n%s", file, diff)
		}
		refused := slices.Concat(v.Errors, v.Literal)
		for _, name := range slices.AppendSeq(slices.Clone(refused), maps.Keys(v.Values)) {
			if _, _, err := LookupEnv(name); (err != nil) != slices.Contains(refused, name) {
				t.Errorf("%q: looking up %s: %v", file, name, err)
			}
		}
	}
}

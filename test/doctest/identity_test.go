package doctest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestSampleIdentityProvider loads the guide's samples as one file, which contacts no provider.
func TestSampleIdentityProvider(t *testing.T) {
	name := filepath.Join(t.TempDir(), "access.toml")
	text := strings.Join(read(t, "docs/guides/identity-providers.md").blocks("toml"), "\n")
	testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
	file, err := access.Open(name)
	testkit.Must(t, err)
	for _, caller := range []string{"reports", "nightly-export"} {
		if allowed, why := file.Check(caller, "report.daily"); !allowed {
			t.Error(why)
		}
	}
}

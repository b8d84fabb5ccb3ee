package doctest_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestSampleIdentityProvider loads the guide's sample file, which contacts no provider.
func TestSampleIdentityProvider(t *testing.T) {
	name := filepath.Join(t.TempDir(), "access.toml")
	testkit.Must(t, os.WriteFile(name, []byte(read(t, "docs/guides/identity-providers.md").block(t, "toml")), 0o600))
	file, err := access.Open(name)
	testkit.Must(t, err)
	if allowed, why := file.Check("reports", "report.daily"); !allowed {
		t.Error(why)
	}
}

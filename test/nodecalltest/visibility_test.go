package nodecalltest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// withFallback returns a file in which reports has the given pattern, and all other services share an entry.
func withFallback(top, pattern string) string {
	return fmt.Sprintf(`%s
caller = [
	{ name = "reports", certificate = %q, node = true, node_call = [] },
	{ name = "services", certificate = "CN=*", node = true },
]`, top, pattern)
}

func TestStatusShowsWhetherLimitsApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices[:3], withFallback("", "CN=reports,O=Shop"))
		const missed, matched = "map[reports:[] services:[node-0 node-1]]", "map[reports:[node-1] services:[node-0]]"
		for _, row := range []struct{ text, entries, problems string }{
			{"", missed, `node_call of "reports" never applies`},
			{withFallback("", "CN=reprots"), missed, ""},
			{withFallback(trial, "CN=reports"), matched, "node_call is not enforced"},
			{withFallback("", "CN=reports"), matched, ""},
			{`caller = [{ name = "reports", certificate = "CN=reports", node = true, node_call = [] }]`, "map[reports:[node-1]]", ""},
		} {
			if row.text != "" {
				s.reload(row.text)
			}
			status := s.Node(billing).Server().Status()
			var problems string
			for _, symptom := range status.Symptoms {
				problems += symptom.Kind + ": " + symptom.Summary
			}
			if got := fmt.Sprint(status.NodeEntries); got != row.entries {
				t.Errorf("%s\ngot the entries %s, want %s", row.text, got, row.entries)
			}
			if got := fmt.Sprint(status.LimitedEntries); got != "[reports]" {
				t.Errorf("%s\ngot the limited entries %s, want reports", row.text, got)
			}
			if (problems == "") != (row.problems == "") || problems != "" && !strings.HasPrefix(problems, "security: "+row.problems) {
				t.Errorf("%s\ngot the problems %q, want %q", row.text, problems, row.problems)
			}
		}
	})
}

func TestShadowedLimitStillHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices[:3], `caller = [
			{ name = "services", certificate = "CN=*", node = true },
			{ name = "reports", certificate = "CN=reports", node = true, node_call = [] },
		]`)
		s.Node(billing).Server().MustRegister("pay", func() {})
		pay := func(node int) error {
			_, err := s.Node(node).Server().Client().With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute)).Call(t.Context(), "pay")
			return err
		}
		testkit.WantError(t, "reports under the wildcard entry", pay(reports), mpreg.PermissionDenied, mpreg.ExecutedNo)
		s.reload(withFallback("", "CN=reports"))
		testkit.Must(t, pay(storefront))
		testkit.WantError(t, "reports under its own entry", pay(reports), mpreg.PermissionDenied, mpreg.ExecutedNo)
	})
}

func TestMistakeIsLoggedOnce(t *testing.T) {
	const malformed = `node_call of "reports" never applies`
	for _, row := range []struct {
		text, mistake string
		needsPatterns bool // with the application's authenticator, they are placeholders
	}{
		{withFallback("", "n/a"), malformed, false},
		{`caller = [{ name = "reports", certificate = "n/a", node = true, node_call = [] }]`, malformed, true},
		{`caller = [{ name = "reports", certificate = "n/a", rate = nan }]`, `the entry "reports" is denied`, false},
	} {
		for _, ownAuthenticator := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				name := filepath.Join(t.TempDir(), "access.toml")
				testkit.Must(t, os.WriteFile(name, []byte(row.text), 0o600))
				file, err := access.Open(name)
				testkit.Must(t, err)
				var log testkit.Journal
				opts, want := file.Options(testkit.Quiet), 1
				if ownAuthenticator {
					opts[0] = mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "reports"}, "secret"))
				}
				if ownAuthenticator && row.needsPatterns {
					want = 0
				}
				c := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
					return append(opts, mpreg.WithLogger(log.Logger()))
				}))
				testkit.Pass(5 * time.Second)
				testkit.Must(t, os.WriteFile(name, []byte("# rewritten\n"+row.text), 0o600))
				testkit.Pass(5 * time.Second)
				logged := strings.Count(strings.Join(log.Take(), "\n"), "mistake in the access file: "+row.mistake)
				if listed := len(c.Node(0).Server().Status().Symptoms); logged != want || listed != want {
					t.Errorf("%s\nown authenticator %t: got %d warnings and %d problems, want %d", row.text, ownAuthenticator, logged, listed, want)
				}
			})
		}
	}
}

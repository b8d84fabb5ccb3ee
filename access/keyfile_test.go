package access_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMisusedKeyIsReportedOnce(t *testing.T) {
	for operation, want := range map[string]int{"encrypt": 1, "verify": 0} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			key := fmt.Sprintf(`{"kty":"oct","kid":"key-7","key_ops":[%q],"k":%q}`, operation, strings.Repeat("A", 43))
			write(t, filepath.Join(dir, "keys.json"), `{"keys":[`+key+`]}`)
			name := filepath.Join(dir, "access.toml")
			write(t, name, "[jwt]\nissuer = 'login'\naudience = 'shop'\nkeys = 'keys.json'", claimsEntry("users", "sub = '*'", "call = ['*']"))
			file, err := access.Open(name)
			testkit.Must(t, err)
			var log testkit.Journal
			c := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return file.Options(log.Logger()) }))
			for _, user := range []string{"ada", "bob"} {
				_, err := c.Client(mpreg.WithToken(signedToken(t, jwt.MapClaims{"sub": user}))).Call(t.Context(), "echo", 1)
				testkit.Must(t, err)
			}
			synctest.Wait()
			if lines := log.Take(); len(lines) != want || strings.Count(strings.Join(lines, ""), "kid=key-7") != want {
				t.Errorf("key_ops %s: got the warnings %q, want %d about key-7", operation, lines, want)
			}
		})
	}
}

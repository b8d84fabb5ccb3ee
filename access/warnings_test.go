package access

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestRejectionsAreLoggedOncePerCause(t *testing.T) {
	fake := newFakeProvider(t, "a")
	f, err := Open(withKeyFile(t, fake))
	testkit.Must(t, err)
	log := new(testkit.Journal)
	node := serveFile(t, f, mpreg.WithLogger(log.Logger()))
	for i := range 3 {
		for _, token := range []string{
			signJWT(t, "EdDSA", signingKey("a"), "a", fake.issuer, map[string]any{"exp": 1000 * (i + 1)}),
			signJWT(t, "EdDSA", signingKey("a"), "a", fake.issuer, map[string]any{"aud": fmt.Sprint(i)}),
			signJWT(t, "EdDSA", signingKey("a"), "a", fake.issuer, map[string]any{"sub": fmt.Sprint("guest", i)}),
			fake.token(fmt.Sprint("unknown", i)),
			strings.Repeat("a", i) + "!.b.c",
		} {
			if status := node.callHTTP(token); status != http.StatusUnauthorized {
				t.Errorf("status %d", status)
			}
		}
	}
	testkit.Must(t, node.stop())
	text := strings.Join(log.Final(t), "\n")
	for want, n := range map[string]int{
		"credentials rejected": 5, "expired": 1, "audience": 1, `subject "guest0"`: 1, `"unknown0"`: 1, "malformed": 1,
	} {
		if strings.Count(text, want) != n {
			t.Errorf("want %q %d times in:\n%s", want, n, text)
		}
	}
}

// withKeyFile returns an access file that admits the subject "user", with the provider's keys in a file.
func withKeyFile(t *testing.T, fake *fakeProvider) string {
	settings := fmt.Sprintf("keys = %q", file(t, string(fake.jwks)))
	return file(t, strings.Replace(fake.accessFile(settings), `sub = "*"`, `sub = "user"`, 1))
}

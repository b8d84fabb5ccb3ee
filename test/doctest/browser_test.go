package doctest_test

import (
	"net/http"
	"regexp"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestOrigin checks that the page in the JavaScript guide can connect with the setting shown, and not without.
func TestOrigin(t *testing.T) {
	section := read(t, "docs/guides/clients.md").section(t, "Browsers")
	page := regexp.MustCompile("server\\sis\\sat\\s`(.*?)`").FindStringSubmatch(section.text)
	setting := regexp.MustCompile(`^MPREG_ALLOWED_ORIGINS=(\S+) mpreg serve$`).FindStringSubmatch(section.block(t, "sh"))
	if page == nil || setting == nil {
		t.Fatal("the guide names no origin, or no setting for it")
	}
	for _, origins := range [][]string{nil, {setting[1]}} {
		s := nodetest.Serve(t, mpreg.Config{AllowedOrigins: origins})
		ws, answer, err := websocket.DefaultDialer.DialContext(t.Context(), s.URL(), http.Header{"Origin": {page[1]}})
		if ws != nil {
			testkit.Must(t, ws.Close())
		}
		if answer == nil || (err == nil) != (origins != nil) {
			t.Errorf("with the origins %q: %v", origins, err)
		}
	}
}

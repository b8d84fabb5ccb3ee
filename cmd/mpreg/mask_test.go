package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestReportsMaskURLs(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const secret = "private-value"
	gone := httptest.NewServer(http.NotFoundHandler())
	address := gone.Listener.Addr().String()
	gone.Close()
	for _, url := range []string{"ws://" + address + "/?key=" + secret, "ws://user:" + secret + "@" + address} {
		for _, command := range []string{"status", "doctor"} {
			got := execute(t.Context(), "", command, "--url", url)
			text := got.out + got.err
			if text == "" || strings.Contains(text, secret) {
				t.Errorf("%s --url %s printed %q", command, url, text)
			}
		}
	}
}

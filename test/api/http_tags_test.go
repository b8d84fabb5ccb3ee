package mpreg_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestCBORTagsOverHTTP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 1)
		node := cluster.Node(0)
		node.Server().MustRegister("show", func(x any) string { return fmt.Sprint(x) })
		node.Server().MustRegister("rows", func(rows [][]float64) string { return fmt.Sprint(rows) })
		web := &http.Client{Transport: &http.Transport{DialContext: cluster.Dial, DisableKeepAlives: true}}
		const price, matrix, fraction = "\xc4\x82\x21\x19\x07\xcf", "\xd8\x28\x82\x82\x02\x02\x84\x05\x06\x07\x08", "\xd8\x1e\x82\x01\x03"
		for _, test := range []struct {
			function, body string
			status         int
			want           string
		}{
			{"show", "\x81\xa1\x61p" + price, http.StatusOK, "map[p:19.99]"},
			{"show", price, http.StatusOK, `"19.99"`}, // the only argument, and not a list of two
			{"rows", "\x81" + matrix, http.StatusOK, "[[5 6] [7 8]]"},
			{"rows", matrix, http.StatusOK, "[[5 6] [7 8]]"},
			{"show", "\x81" + fraction, http.StatusBadRequest, "CBOR tag 30 is not supported"},
			{"show", fraction, http.StatusBadRequest, "CBOR tag 30 is not supported"},
		} {
			url := "http" + strings.TrimPrefix(node.URL(), "ws") + "/call/" + test.function
			request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(test.body))
			testkit.Must(t, err)
			request.Header.Set("Content-Type", "application/cbor")
			response, err := web.Do(request)
			testkit.Must(t, err)
			got, err := io.ReadAll(response.Body)
			testkit.Must(t, errors.Join(err, response.Body.Close()))
			if response.StatusCode != test.status || !strings.Contains(string(got), test.want) {
				t.Errorf("%x: got status %d and %s, want %d and %s", test.body, response.StatusCode, got, test.status, test.want)
			}
		}
	})
}

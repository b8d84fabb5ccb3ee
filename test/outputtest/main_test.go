package outputtest_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

type object = map[string]any

// A stockError is registered, and errPrivate is not.
type stockError struct{ Item string }

func (*stockError) Error() string { return "out of stock" }

var errPrivate = errors.New("no such parent")

func TestMain(m *testing.M) {
	mpreg.RegisterError(2001, (*stockError)(nil))
	testkit.Main(m)
}

// A workload prepares an operation of size n.
type workload func(tb testing.TB, n int) (run func())

// wantLinear fails if ten times the size allocates much more than ten times the bytes.
func wantLinear(t *testing.T, w workload, n int) {
	t.Helper()
	if small, large := allocs.Bytes(t, w(t, n)), allocs.Bytes(t, w(t, 10*n)); large > 20*small {
		t.Errorf("size %d allocates %d bytes, and size %d allocates %d", n, small, 10*n, large)
	}
}

// allocatedWarm measures run again while it exceeds limit. A garbage collection empties
// the pools, so a single run may pay for refilling them.
func allocatedWarm(t *testing.T, run func(), limit int) int {
	t.Helper()
	n := allocs.Bytes(t, run)
	for i := 0; i < 20 && n > limit; i++ {
		n = allocs.Bytes(t, run)
	}
	return n
}

// benchmark runs w at size n and at ten times that.
func benchmark(b *testing.B, w workload, n int) {
	b.Helper()
	for _, n := range []int{n, 10 * n} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			run := w(b, n)
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
		})
	}
}

// post sends body as JSON.
func post(tb testing.TB, s *mpreg.Server, path string, body any) (status int, header http.Header, text string) {
	tb.Helper()
	data, err := json.Marshal(body)
	testkit.Must(tb, err)
	r, err := http.NewRequestWithContext(tb.Context(), http.MethodPost, "http"+strings.TrimPrefix(s.URL(), "ws")+path, bytes.NewReader(data))
	testkit.Must(tb, err)
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	testkit.Must(tb, err)
	defer response.Body.Close()
	data, err = io.ReadAll(response.Body)
	testkit.Must(tb, err)
	return response.StatusCode, response.Header, string(data)
}

// numbered returns n strings with the given format.
func numbered(format string, n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf(format, i)
	}
	return list
}

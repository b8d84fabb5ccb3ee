package outputtest_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

type object = map[string]any

// A stockError is registered, and errPrivate is not.
type stockError struct{ Item string }

func (*stockError) Error() string { return "out of stock" }

var errPrivate = errors.New("no such parent")

func TestMain(m *testing.M) {
	mpreg.RegisterError(2001, (*stockError)(nil))
	goleak.VerifyTestMain(m)
}

// A workload prepares an operation of size n.
type workload func(tb testing.TB, n int) (run func())

// wantLinear fails if ten times the size allocates much more than ten times the bytes.
func wantLinear(t *testing.T, w workload, n int) {
	t.Helper()
	if small, large := allocated(w(t, n)), allocated(w(t, 10*n)); large > 20*small {
		t.Errorf("size %d allocates %d bytes, and size %d allocates %d", n, small, 10*n, large)
	}
}

func allocated(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// allocatedWarm measures run again while it exceeds limit. The race detector makes pools drop
// a quarter of their buffers, so a single run may pay for refilling them.
func allocatedWarm(run func(), limit uint64) uint64 {
	n := allocated(run)
	for i := 0; i < 20 && n > limit; i++ {
		n = allocated(run)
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

package clustertest_test

import (
	"errors"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A function may leave a goroutine in yield while its caller is behind. That must not keep the call from ending.
func TestEndOfFunctionReleasesBlockedYield(t *testing.T) {
	for _, failure := range []error{nil, errors.New("gave up")} {
		synctest.Test(t, func(t *testing.T) {
			sent := make(chan int, 1)
			feed := func() iter.Seq2[string, error] {
				return func(yield func(string, error) bool) {
					go func() {
						n := 0
						for yield(strings.Repeat("x", 60_000), nil) {
							n++
						}
						sent <- n
					}()
					testkit.Pass(time.Second)
					if failure != nil {
						yield("", failure)
					}
				}
			}
			c := newEmbeddedCluster(t, 1, func(_ int, s *mpreg.Server) error { return s.Register("feed", feed) })
			var got, want int
			var last error
			for _, err := range c.Node(0).Client().Stream(t.Context(), "feed") {
				if want == 0 {
					want = <-sent
				}
				if last = err; err == nil {
					got++
				}
			}
			if got != want || (last == nil) != (failure == nil) {
				t.Errorf("got %d items and %v, want %d and %v", got, last, want, failure)
			}
		})
	}
}

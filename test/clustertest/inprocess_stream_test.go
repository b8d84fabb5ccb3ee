package clustertest_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestSlowInProcessReader reads a remote stream that has ended long before its items are consumed.
func TestSlowInProcessReader(t *testing.T) {
	sizes := []int{1, 2, 100 << 10, 3, 20 << 10, 4, 5, 6}
	for name, test := range map[string]struct {
		cancelAfter int // items
		want        []int
		code        mpreg.Code
	}{
		"all items precede the error":    {-1, sizes, mpreg.Failed},
		"no item follows a cancellation": {6, sizes[:6], mpreg.Canceled},
	} {
		inBubble(t, name, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 2)
			c.Node(1).Server().MustRegister("feed", func() iter.Seq2[string, error] {
				return func(yield func(string, error) bool) {
					for _, size := range sizes {
						if !yield(strings.Repeat("x", size), nil) {
							return
						}
					}
					yield("", errors.New("boom"))
				}
			})
			c.WaitConverged()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var got []int
			var last error
			for item, err := range mpreg.Stream[string](ctx, c.Node(0).Server().Client(), "feed") {
				testkit.Pass(time.Second)
				if last = err; err == nil {
					got = append(got, len(item))
				}
				if len(got) == test.cancelAfter {
					cancel()
				}
			}
			if !slices.Equal(got, test.want) || !errors.Is(last, test.code) {
				t.Errorf("got the sizes %v and %v, want %v and %v", got, last, test.want, test.code)
			}
		})
	}
}

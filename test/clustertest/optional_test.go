package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestPage: of ten parts of a page one is slow, though its context has ended, and one fails. The page comes
// in time, and its caller learns of both.
func TestPage(t *testing.T) {
	for _, asked := range []int{0, 1} { // the node with the functions, and another one
		synctest.Test(t, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i > 0 {
					return nil
				}
				return s.Register("part", func(i int) (string, error) {
					switch i {
					case 3:
						testkit.Pass(20 * time.Second) // a node waits longer for it when it drains
					case 7:
						return "", errors.New("no database")
					}
					return fmt.Sprint("part ", i), nil
				})
			}))
			c.WaitConverged()
			var mu sync.Mutex
			var events []string
			client := c.Node(asked).Client().With(mpreg.OnEvent(func(e mpreg.Event) {
				mu.Lock()
				defer mu.Unlock()
				if e.Kind == mpreg.CommandFailed {
					events = append(events, e.Command)
				}
			}))
			r := mpreg.NewRequest()
			parts := make([]*mpreg.Command, 10)
			list := make([]any, 10)
			for i := range parts {
				parts[i] = r.Add("part", i).Optional(50*time.Millisecond, "-")
				list[i] = parts[i]
			}
			page := r.Add("echo", list)
			start := time.Now()
			resp, err := client.Do(t.Context(), r)
			testkit.Must(t, err)
			if took := time.Since(start); took > 60*time.Millisecond { // of fake time
				t.Errorf("the page took %v", took)
			}
			got, err := mpreg.Get[[]string](resp, page)
			testkit.Must(t, err)
			for i, part := range got {
				want, code := fmt.Sprint("part ", i), mpreg.Code(0)
				switch i {
				case 3:
					want, code = "-", mpreg.DeadlineExceeded
				case 7:
					want, code = "-", mpreg.Failed
				}
				if why := resp.Err(parts[i]); part != want || code == 0 && why != nil || code != 0 && !errors.Is(why, code) {
					t.Errorf("part %d: %q, %v", i, part, why)
				}
			}
			slices.Sort(events)
			if !slices.Equal(events, []string{"part-4", "part-8"}) {
				t.Errorf("events of %v", events)
			}
			if n := nodetest.Status(t, c.Node(asked).Server()).LeftOut; n != 2 {
				t.Errorf("%d are counted", n)
			}
		})
	}
}

// TestUsedByOptional: a command that only optional commands use is not optional itself.
func TestUsedByOptional(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register("fail", func(context.Context, ...any) (int, error) { return 0, errors.New("it fails") })
		}))
		c.WaitConverged()
		r := mpreg.NewRequest()
		profile := r.Add("fail").Named("profile")
		scores := r.Add("echo", profile).Named("scores")
		ads := r.Add("echos", scores, "ads").Optional(0, nil).Named("ads")
		r.Add("echos", profile.Field("first", "url"), ads.Field(1), profile.Field("id")).Optional(0, nil).Named("page")
		_, err := c.Client().Do(t.Context(), r)
		testkit.WantError(t, "a request with a failed input", err, mpreg.Failed, mpreg.ExecutedYes)

		profile.Optional(0, map[string]int{})
		resp, err := c.Client().Do(t.Context(), r)
		testkit.Must(t, err)
		if got, want := resp.Results["page"].String(), `[null,"ads",null]`; got != want || len(resp.LeftOut) != 1 {
			t.Errorf("got %s without %v, want %s without the profile", got, resp.LeftOut, want)
		}
	})
}

// TestOptionalResultOfLostNode: the node that made a large result of an optional command is gone before it
// is used. The request goes on.
func TestOptionalResultOfLostNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return s.Register("size", func(_ context.Context, data []int, _ any) int { return len(data) })
			}
			return s.Register("load", func() []int { return make([]int, 1<<20) })
		}))
		c.WaitConverged()
		testkit.Must(t, c.Node(0).Server().Register("kill", func(any) int { c.Node(1).Kill(); return 1 }))
		r := mpreg.NewRequest()
		data := r.Add("load").Optional(time.Minute, nil)
		size := r.Add("size", data, r.Add("kill", data.Field(0)))
		resp, err := c.Node(0).Client().Do(t.Context(), r)
		testkit.Must(t, err)
		if n, err := mpreg.Get[int](resp, size); n != 1<<20 || err != nil {
			t.Errorf("%d bytes, %v", n, err)
		}
	})
}

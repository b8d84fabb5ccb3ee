package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// checkActivity compares a node's detailed activity with one line per entry and shard, without zeros and latencies.
func checkActivity(t *testing.T, s *mpreg.Server, want ...string) {
	t.Helper()
	synctest.Wait()
	list, err := mpreg.Call[[]mpreg.Activity](t.Context(), s.Client(), "mpreg.activity", mpreg.Kwargs{"detail": true})
	testkit.Must(t, err)
	var got []string
	describe := func(indent string, a *mpreg.Activity) {
		var ran int64
		for _, n := range a.Took {
			ran += n
		}
		line := fmt.Sprint(indent, a.Name, a.Locs)
		names := strings.Fields("ran failed canceled late running oldest errors unroutable rejected timed_out partial")
		for i, n := range []int64{ran, a.Failed, a.Canceled, a.Late, int64(a.Running), int64(a.OldestMS), a.Errors, a.Unroutable, a.Rejected, a.TimedOut, a.Partial} {
			if n != 0 {
				line += fmt.Sprintf(" %s=%d", names[i], n)
			}
		}
		if a.Lost != "" {
			line += " " + a.LostNode + ":" + a.Lost
		}
		if a.Unknown {
			line += " unknown"
		}
		got = append(got, line)
	}
	for i := range list {
		describe("", &list[i])
		for k := range list[i].Shards {
			describe("  ", &list[i].Shards[k])
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("activity of %s (-want +got):\n%s", s.Name(), diff)
	}
}

func recentErrors(t *testing.T, s *mpreg.Server, function string) []mpreg.RequestRecord {
	t.Helper()
	synctest.Wait()
	list, err := mpreg.Call[[]mpreg.RequestRecord](t.Context(), s.Client(), "mpreg.requests", mpreg.Kwargs{"errors": true, "function": function})
	testkit.Must(t, err)
	return list
}

func searchAll(t *testing.T, client *mpreg.Client, configure func(*mpreg.Command)) error {
	r := mpreg.NewRequest()
	configure(r.Add("search").AtEach("shard=*"))
	_, err := client.Do(t.Context(), r)
	return err
}

func TestLostProviders(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 4, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register("search", func() {}, [][]string{{"shard=0"}, {"shard=0", "shard=1"}, {"shard=2"}, {"shard=3"}}[i]...)
		}))
		entry, client := c.Node(0).Server(), c.Node(0).Client()
		c.Node(1).Kill()
		testkit.Must(t, c.Node(2).Stop())
		c.Node(3).Server().Unregister("search")
		testkit.Pass(time.Minute)
		_, _ = client.With(mpreg.At("shard=1")).Call(t.Context(), "search")
		_, _ = client.With(mpreg.At("shard=9")).Call(t.Context(), "search")
		_, _ = client.Call(t.Context(), "serach")
		testkit.Must(t, searchAll(t, client, func(c *mpreg.Command) { c.Optional(0, nil) }))
		checkActivity(t, entry,
			"search[shard=0] ran=1",
			"search[shard=2] errors=1 unroutable=1 partial=1 node-2:left",
			"search[shard=3] node-3:unregistered",
			"search[shard=9] errors=1 unroutable=1 unknown",
			"search[shard=0 shard=1] errors=2 unroutable=2 partial=1",
			"  search[shard=1] errors=2 unroutable=2 partial=1 node-1:died",
			"serach[] errors=1 unroutable=1 unknown")

		plain, err := mpreg.Call[[]mpreg.Activity](t.Context(), client, "mpreg.activity")
		if want := []mpreg.Activity{{Name: "search", Locs: []string{"shard=0"}, Took: []int64{1}}}; err != nil || !cmp.Equal(want, plain) {
			t.Errorf("without detail: %+v, %v", plain, err)
		}

		lost := func() int {
			return len(slices.DeleteFunc(entry.Activity(), func(a mpreg.Activity) bool {
				return a.Lost == "" && (len(a.Shards) == 0 || a.Shards[0].Lost == "")
			}))
		}
		c.Node(1).Restart()
		if testkit.Pass(time.Minute); lost() != 2 {
			t.Errorf("after one provider is back: %+v", entry.Activity())
		}
		if testkit.Pass(time.Hour); lost() != 0 {
			t.Errorf("after an hour without calls: %+v", entry.Activity())
		}
		if _, _ = client.With(mpreg.At("shard=2")).Call(t.Context(), "search"); lost() != 2 {
			t.Errorf("after another call: %+v", entry.Activity())
		}
	})
}

// TestErrorsOfFanOut: an error counts for the shard that caused it, and the calls that it cancels are no errors.
func TestErrorsOfFanOut(t *testing.T) {
	for provider := range 2 {
		synctest.Test(t, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 2)
			c.Node(provider).Server().MustRegister("search", func(ctx context.Context) error {
				switch mpreg.InfoFromContext(ctx).Shard {
				case "shard=1":
					testkit.Pass(time.Millisecond)
					return errors.New("corrupt index")
				case "shard=2":
					<-ctx.Done()
				}
				return ctx.Err()
			}, "shard=0", "shard=1", "shard=2")
			c.WaitConverged()
			entry, client := c.Node(0).Server(), c.Node(0).Client()
			if searchAll(t, client, func(c *mpreg.Command) { c.RequireShards(3) }) == nil {
				t.Fatal("the request succeeded")
			}
			testkit.Must(t, searchAll(t, client, func(c *mpreg.Command) { c.Optional(time.Second, nil) }))
			all := "search[shard=0 shard=1 shard=2]"
			if provider == 0 {
				checkActivity(t, entry, all+" ran=6 failed=4 canceled=1 errors=3 timed_out=1 partial=2",
					"  search[shard=0] ran=2",
					"  search[shard=1] ran=2 failed=2 errors=2 partial=1",
					"  search[shard=2] ran=2 failed=2 canceled=1 errors=1 timed_out=1 partial=1")
			} else {
				checkActivity(t, entry, all+" errors=3 timed_out=1 partial=2",
					"  search[shard=1] errors=2 partial=1",
					"  search[shard=2] errors=1 timed_out=1 partial=1")
			}
			var got []string
			for _, r := range recentErrors(t, entry, "search") {
				got = append(got, fmt.Sprint(r.Error.Locs, r.Error.Node, r.Error.Count, r.TookMS))
			}
			node := c.Node(provider).Name()
			if want := []string{"[shard=2]" + node + "1 1000", "[shard=1]" + node + "2 1"}; !slices.Equal(got, want) {
				t.Errorf("recent errors: %q, want %q", got, want)
			}

			records, err := mpreg.Call[[]mpreg.RequestRecord](t.Context(), client, "mpreg.requests")
			if err != nil || len(records) != 2 || records[0].Code != 0 || len(records[0].Commands) != 2 || records[0].TookMS != 1000 ||
				records[1].Code == 0 || records[1].Count != 3 || !strings.Contains(records[1].Commands[0].Name, "shard=1") || records[1].Error != nil {
				t.Errorf("at the first look: %+v, %v", records, err)
			}
		})
	}
}

// TestHungCalls: a call that ignores its deadline counts as one timeout, whether or not anybody looks while it runs.
func TestHungCalls(t *testing.T) {
	for _, look := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 1)
			s, release := c.Node(0).Server(), make(chan struct{})
			s.MustRegister("search", func(ctx context.Context) {
				if mpreg.InfoFromContext(ctx).Shard != "shard=0" {
					<-release
				}
			}, "shard=0", "shard=1")
			client := c.Client().With(mpreg.Timeout(time.Second))
			const calls = 300 // more than there are slots for running calls
			for range calls {
				go func() { _, _ = client.Call(t.Context(), "search") }()
			}
			testkit.Pass(time.Minute)
			_ = searchAll(t, client, func(c *mpreg.Command) { c.RequireShards(2) })
			if look {
				for range 2 {
					checkActivity(t, s, "search[shard=0 shard=1] ran=1 running=301 oldest=61000 errors=301 timed_out=301",
						"  search[shard=0] ran=1", "  search[shard=1] running=1 oldest=1000 errors=1 timed_out=1")
				}
			}
			synctest.Wait()
			close(release)
			checkActivity(t, s, "search[shard=0 shard=1] ran=302 late=301 errors=301 timed_out=301",
				"  search[shard=0] ran=1", "  search[shard=1] ran=1 late=1 errors=1 timed_out=1")
			records, err := mpreg.Call[[]mpreg.RequestRecord](t.Context(), client, "mpreg.requests")
			if err != nil || len(records) != 100 || records[0].Code != mpreg.DeadlineExceeded {
				t.Errorf("%d records, %v", len(records), err)
			}
		})
	}
}

func TestRetriedFailureIsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return s.Register("f", func(int) {})
			}
			return s.Register("f", func(any) {})
		}), mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
				if i == 0 && inv.Function == "f" {
					return mpreg.Errorf(mpreg.Unavailable, "warming up")
				}
				return nil
			})}
		}))
		_, err := c.Node(0).Client().Call(t.Context(), "f", 1)
		testkit.Must(t, err)
		checkActivity(t, c.Node(0).Server(), "f[] ran=1 failed=1")
		checkActivity(t, c.Node(1).Server(), "f[] ran=1")
		if list := recentErrors(t, c.Node(0).Server(), ""); len(list) != 1 || !list[0].Error.Attempt || list[0].Error.Message != "warming up" {
			t.Errorf("got %+v", list)
		}
	})
}

func TestRecentErrorOnBothNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		c.Node(1).Server().MustRegister("pay", func() error { return mpreg.Errorf(4001, "card declined") }, "eu")
		c.WaitConverged()
		const trace = "4bf92f3577b34da6a3ce929d0e0e4736"
		_, _ = c.Node(0).Client().Call(mpreg.ContextWithTrace(t.Context(), "00-"+trace+"-00f067aa0ba902b7-01"), "pay")
		for i, node := range c.Nodes() {
			want := &mpreg.ErrorRecord{
				Function: "pay", Locs: []string{"eu"}, Message: "card declined", Node: "node-1", Time: time.Now(), Count: 1, Seq: 1, Attempt: i == 1,
			}
			list := recentErrors(t, node.Server(), "")
			if len(list) != 1 || list[0].Code != 4001 || list[0].TraceID != trace || !cmp.Equal(want, list[0].Error) {
				t.Errorf("%s lists %+v", node.Name(), list)
			}
		}
		checkActivity(t, c.Node(0).Server(), "pay[eu] errors=1")
		checkActivity(t, c.Node(1).Server(), "pay[eu] ran=1 failed=1")
		if _, err := c.Client().Call(t.Context(), "mpreg.requests", mpreg.Kwargs{"function": "pay"}); !errors.Is(err, mpreg.InvalidArgument) {
			t.Errorf("function without errors: %v", err)
		}
	})
}

// TestErrorsWithoutFailedCall: requests can also fail before and after their functions run.
func TestErrorsWithoutFailedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = 1 << 16 }))
		s, client := c.Node(0).Server(), c.Client()
		s.MustRegister("large", func() string { return strings.Repeat("x", 1<<17) })
		s.MustRegister("search", func() {}, "shard=0")
		s.MustRegister("wait", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		_, _ = client.Call(t.Context(), "large")
		_ = searchAll(t, client, func(c *mpreg.Command) { c.RequireShards(2) })
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, _ = client.Call(ctx, "wait")
		checkActivity(t, s, "large[] ran=1 errors=1", "search[shard=0] errors=1 unroutable=1", "wait[] ran=1 failed=1 canceled=1")
	})
}

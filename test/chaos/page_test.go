package chaos_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const (
	pageNodes  = 5
	pageShards = 4
	pagePart   = 300 * time.Millisecond // what each optional command may take
)

// TestPages: pages are made of what all shards return and of an optional part, while nodes are killed and
// cut off. No shard runs twice for a page, each entry of the list is that of its shard or the fallback, and
// no optional command fails a page: an error is always about the node that was asked.
func TestPages(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runPages(t, rand.New(rand.NewPCG(seed, 7))) })
		})
	}
}

func runPages(t *testing.T, r *rand.Rand) {
	l := newLedger()
	quiet := mpreg.WithLogger(slog.New(slog.NewTextHandler(io.Discard, nil)))
	c := mpregtest.NewCluster(t, pageNodes,
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{quiet} }),
		mpregtest.Setup(func(node int, s *mpreg.Server) error {
			search := func(ctx context.Context, page string, takes time.Duration) string {
				shard := slices.Max(mpreg.InfoFromContext(ctx).Locs)
				defer l.begin(page+" "+shard, s.Name())()
				testkit.Pass(takes) // whatever the context says
				return page + " " + shard
			}
			for copies := range 2 { // each shard is at two nodes or more
				if err := s.Register("search", search, fmt.Sprint("shard=", (node+copies)%pageShards)); err != nil {
					return err
				}
			}
			return s.Register("ads", func(fails bool) (string, error) {
				if fails {
					return "", errors.New("no ads")
				}
				return "ads", nil
			})
		}))
	c.WaitConverged()
	client := c.ClientOf([]int{0}, quiet) // the node that is asked stays
	var pages sync.WaitGroup
	for i := range 200 {
		at, takes, fails := time.Duration(i)*100*time.Millisecond, time.Duration(r.Int64N(int64(pagePart+pagePart/10))), r.IntN(4) == 0
		pages.Go(func() {
			testkit.Pass(at)
			checkPage(t, client, l, fmt.Sprint("page-", i), takes, fails)
		})
	}
	for range 5 {
		testkit.Pass(3 * time.Second)
		switch victim := 1 + r.IntN(pageNodes-1); r.IntN(2) {
		case 0:
			c.Node(victim).Kill()
			testkit.Pass(time.Second)
			c.Node(victim).Restart()
		default:
			c.Partition([]int{victim})
			testkit.Pass(time.Second)
			c.Heal()
		}
	}
	pages.Wait()
	testkit.Pass(time.Minute) // a call that its page has given up on may still arrive
	for _, repeat := range l.repeats() {
		t.Error(repeat)
	}
}

// checkPage makes a page, and checks what comes.
func checkPage(t *testing.T, client *mpreg.Client, l *ledger, page string, takes time.Duration, fails bool) {
	shards := make([]string, pageShards)
	for i := range shards {
		shards[i] = fmt.Sprint("shard=", i)
	}
	r := mpreg.NewRequest()
	hits := r.Add("search", page, takes).AtEach(shards...).Optional(pagePart, "-")
	ads := r.Add("ads", fails).Optional(pagePart, "-").Key(page)
	whole := r.Add("echos", hits, ads)
	start := time.Now()
	resp, err := client.Do(t.Context(), r.Return(hits, ads))
	if took := time.Since(start); err != nil || took > pagePart+50*time.Millisecond {
		t.Errorf("%s after %v: %v", page, took, err)
		return
	}
	got, err := mpreg.Get[[]string](resp, hits)
	if err != nil || len(got) != pageShards {
		t.Errorf("%s has %v, %v", page, got, err)
		return
	}
	for i, shard := range shards {
		missing := slices.Contains(resp.Missing(hits), shard)
		if want := page + " " + shard; missing && got[i] != "-" || !missing && (got[i] != want || len(l.starts(want)) != 1) {
			t.Errorf("%s: %q for %s, missing are %v", page, got[i], shard, resp.Missing(hits))
		}
	}
	part, err := mpreg.Get[string](resp, ads)
	if err != nil || (part == "-") != (resp.Err(ads) != nil) || fails && part != "-" {
		t.Errorf("%s has the ads %q, %v, %v", page, part, err, resp.Err(ads))
	}
	if v, err := resp.Value(whole); err != nil || len(v.Bytes()) == 0 {
		t.Errorf("%s: %v", page, err)
	}
}

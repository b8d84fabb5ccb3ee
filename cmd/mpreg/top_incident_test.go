package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/overview"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// hostileMessage has markup, terminal escapes, a line break and a bidi override.
const hostileMessage = "disk <b>full</b>\x1b[2J\u009b1m\n\u202egnp"

var onCallRights = map[string]string{
	"nodes":   "node = true",
	"app":     `call = ["search"]`,
	"ops":     `call = ["mpreg.peers", "mpreg.status", "mpreg.activity", "mpreg.requests"]`,
	"monitor": `call = ["mpreg.*"]`,
}

// An incident is a secured cluster with a gateway, four nodes of 16 shards each, and steady traffic.
type incident struct {
	*mpregtest.Cluster
	t *testing.T
}

// runIncident calls test once fault has affected the calls of search for some seconds.
func runIncident(t *testing.T, fault func(ctx context.Context, node int, shard string) error, test func(incident)) {
	t.Helper()
	file, err := access.Open(accessFile(t, onCallRights))
	must(t, err)
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		c := mpregtest.NewCluster(t, 5, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return append(file.Options(log), mpreg.WithLogger(log), mpreg.WithToken("nodes"))
		}), mpregtest.Setup(func(node int, s *mpreg.Server) error {
			search := func(ctx context.Context) error {
				testkit.Pass(3 * time.Millisecond)
				return fault(ctx, node, mpreg.InfoFromContext(ctx).Shard)
			}
			var shards []string
			for i := 16 * (node - 1); node > 0 && i < 16*node; i++ {
				shards = append(shards, fmt.Sprint("shard=", i))
			}
			if node%2 == 1 { // one registration for all its shards
				return s.Register("search", search, shards...)
			}
			for _, shard := range shards {
				s.MustRegister("search", search, shard)
			}
			return nil
		}))
		ctx, cancel := context.WithCancel(t.Context())
		var calls sync.WaitGroup
		defer calls.Wait()
		defer cancel()
		app := c.Node(0).Client(mpreg.WithToken("app"))
		calls.Go(func() {
			for ticks := time.Tick(time.Second); tick(ctx, ticks); {
				r := mpreg.NewRequest()
				r.Add("search").AtEach("shard=*").Optional(0, nil)
				calls.Go(func() { _, _ = app.Do(ctx, r) })
			}
		})
		testkit.Pass(8500 * time.Millisecond)
		test(incident{c, t})
	})
}

// top returns one sample of mpreg top for a caller.
func (in incident) top(token, function string) *overview.Overview {
	in.t.Helper()
	s := &survey.Survey{Client: in.Node(0).Client(mpreg.WithToken(token)), Function: function, Timeout: time.Second}
	_, err := overview.Take(in.t.Context(), s)
	must(in.t, err)
	testkit.Pass(2 * time.Second)
	o, err := overview.Take(in.t.Context(), s)
	must(in.t, err)
	o.Sort("calls")
	return o
}

// wantScreen checks that a terminal of 80 by 24 shows text that matches each pattern.
func (in incident) wantScreen(o *overview.Overview, patterns ...string) {
	in.t.Helper()
	picture := o.Picture(80, 21)
	var screen strings.Builder
	for _, r := range picture {
		screen.WriteString(r.Text(80, false) + "\n")
	}
	in.t.Log("\n" + screen.String())
	for _, pattern := range patterns {
		if len(picture) > 21 || !regexp.MustCompile(`(?m)`+pattern).MatchString(screen.String()) {
			in.t.Errorf("%d rows, or no match for %s", len(picture), pattern)
		}
	}
}

func TestTopShowsDeadShards(t *testing.T) {
	runIncident(t, func(context.Context, int, string) error { return nil }, func(in incident) {
		in.wantScreen(in.top("ops", ""), `5 alive · 64 calls/s, 0 errors/s .*\n\nNODE `)
		in.Node(1).Kill()
		testkit.Pass(20 * time.Second)
		const cause = `^  \| critical: search has no provider at shard=0, shard=1, shard=2 and 13 more\n  \|   Last provider: node-1 died \d+ s ago. 1\d calls/s fail.`
		in.wantScreen(in.top("ops", ""), `64 calls/s, 16 errors/s`, cause, `^critical: Node node-1 is dead`)
		in.wantScreen(in.top("monitor", "search"), cause, `^shard=0 +no provider +1.0 +1.0 `)
	})
}

func TestTopShowsSlowShard(t *testing.T) {
	testkit.Slow(t)
	for node, slow := range map[string]string{"node-3": "shard=41", "node-2": "shard=17"} {
		var calls atomic.Int64
		runIncident(t, func(_ context.Context, _ int, shard string) error {
			if shard == slow && calls.Add(1) > 30 {
				testkit.Pass(200 * time.Millisecond)
			}
			return nil
		}, func(in incident) {
			testkit.Pass(90 * time.Second)
			cause := `^warning: search is slower than before at ` + slow + ` on ` + node + `\n  Its median is 19\d ms, against 3.1 ms before.`
			in.wantScreen(in.top("monitor", ""), cause)
			in.wantScreen(in.top("monitor", "search"), cause, `OLDEST\n`+slow+` +`+node+` +1.0 +0 +197ms `)
		})
	}
}

func TestTopShowsFunctionThatFailsOnOneNode(t *testing.T) {
	runIncident(t, func(_ context.Context, node int, _ string) error {
		if node == 2 {
			return errors.New(hostileMessage)
		}
		return nil
	}, func(in incident) {
		const cause = `^critical: search fails at shard=16, shard=17, shard=18 and 13 more on node-2\n` +
			`  Callers see 15 errors/s, 25% of its recent calls. 15 calls/s are missing from\n  partial answers.`
		message := regexp.QuoteMeta(`  disk <b>full</b>\x1b[2J\u009b1m\n\u202egnp`)
		in.wantScreen(in.top("ops", ""), `64 calls/s, 16 errors/s`, cause+` The latest caller was app.\n`+message)
		o := in.top("ops", "search")
		in.wantScreen(o, `failed at shard=\d+ on node-2.*\n`+message, `MEMORY\nnode-2 +alive +0 +- +16 +16 `)
		var out strings.Builder
		must(in.t, format{"json"}.print(&out, o, "")) //nolint:forbidigo // a method, which writes to out
		if text := out.String(); !strings.Contains(text, `"message":"disk <b>full</b>\u001b[2J\u009b1m\n\u202egnp"`) || strings.ContainsAny(text, "\x1b\u009b\u202e") {
			in.t.Errorf("in JSON: %q", text)
		}

		o = in.top("monitor", "")
		in.wantScreen(o, cause+`\nerror messages are missing: they need permission to call mpreg.requests`)
		if denials := in.Node(0).Server().Status().Refused["authorizer"]; len(o.Recent) > 0 || denials != 1 {
			in.t.Errorf("without the right, top got %d messages in %d attempts", len(o.Recent), denials)
		}
	})
}

func TestTopShowsHungFunction(t *testing.T) {
	runIncident(t, func(ctx context.Context, _ int, shard string) error {
		if shard == "shard=5" {
			<-ctx.Done()
		}
		return nil
	}, func(in incident) {
		testkit.Pass(time.Minute)
		in.wantScreen(in.top("monitor", ""), `^warning: search may be hung at shard=5 on node-1\n  70 calls running, the oldest for 1 min.`)
		in.wantScreen(in.top("monitor", "search"), `OLDEST\nshard=5 +node-1 +0 +0 +- +- +72 +\d\w+$`)
	})
}

// TestRarelyCalledFunction checks that top and doctor list a failing function also between its calls.
func TestRarelyCalledFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("rare", func() error { return errors.New("disk error") })
		client := node.Client()
		start := time.Now()
		list, err := observe(t.Context(), &survey.Survey{Client: client})
		if err != nil || len(list) > 0 || time.Since(start) > time.Second { // simulated time
			t.Errorf("doctor of a healthy node: %+v, %v after %v", list, err, time.Since(start))
		}

		var calls sync.WaitGroup
		t.Cleanup(calls.Wait)
		calls.Go(func() {
			for ticks := time.Tick(4100 * time.Millisecond); tick(t.Context(), ticks); {
				_, _ = client.Call(t.Context(), "rare")
			}
		})
		wantCritical := func(who string, list []overview.Problem) {
			if len(list) != 1 || list[0].Severity != "critical" || list[0].Function != "rare" {
				t.Errorf("%s after %v: %+v", who, time.Since(start), list)
			}
		}
		testkit.Pass(20 * time.Second)
		s := &survey.Survey{Client: client}
		idle := 0
		for i := range 12 {
			o, err := overview.Take(t.Context(), s)
			must(t, err)
			if i > 2 {
				wantCritical("top", o.Problems)
			}
			if i > 2 && o.Failed == 0 {
				idle++
			}
			testkit.Pass(2 * time.Second)
		}
		if idle == 0 {
			t.Error("top's figures cover more than the last interval")
		}
		for range 5 {
			list, err := observe(t.Context(), &survey.Survey{Client: client})
			must(t, err)
			wantCritical("doctor", list)
		}
	})
}

// TestDoctorWaitsForSeverity has a problem that is only a warning between two calls.
func TestDoctorWaitsForSeverity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		c.Node(1).Server().MustRegister("f", func() {})
		c.WaitConverged()
		must(t, c.Node(1).Stop())
		client := c.Node(0).Client()
		call := func() { _, _ = client.Call(t.Context(), "f") }
		call()
		defer time.AfterFunc(2*time.Second, call).Stop()
		list, err := observe(t.Context(), &survey.Survey{Client: client})
		if err != nil || len(list) != 1 || list[0].Severity != "critical" {
			t.Errorf("got %+v, %v; want a critical problem", list, err)
		}
	})
}

// TestDoctorJudgesByEarlierCalls has a function whose first errors in a sample could be those of a healthy application.
func TestDoctorJudgesByEarlierCalls(t *testing.T) {
	for every, want := range map[int]int{3: 1, 20: 0} {
		synctest.Test(t, func(t *testing.T) {
			node := mpregtest.NewCluster(t, 1).Node(0)
			node.Server().MustRegister("f", func(n int) error {
				if n%every == 0 {
					return errors.New("cursor expired")
				}
				return nil
			})
			client := node.Client()
			var calls sync.WaitGroup
			t.Cleanup(calls.Wait)
			calls.Go(func() {
				ticks := time.Tick(150 * time.Millisecond)
				for n := 1; tick(t.Context(), ticks); n++ {
					_, _ = client.Call(t.Context(), "f", n)
				}
			})
			testkit.Pass(time.Minute)
			list, err := observe(t.Context(), &survey.Survey{Client: client})
			if err != nil || len(list) != want {
				t.Errorf("one call in %d fails: got %+v, %v; want %d problems", every, list, err, want)
			}
		})
	}
}

// TestDoctorDoesNotJudgeByTheFirstCalls has a rare fault, which is most of the calls in some short samples.
func TestDoctorDoesNotJudgeByTheFirstCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("f", func(n int) int { return 1 / (n % 20) })
		client := node.Client()
		var calls sync.WaitGroup
		t.Cleanup(calls.Wait)
		calls.Go(func() {
			ticks := time.Tick(210 * time.Millisecond)
			for n := 0; tick(t.Context(), ticks); n++ {
				_, _ = client.Call(t.Context(), "f", n)
			}
		})
		testkit.Pass(time.Minute)
		list, err := observe(t.Context(), &survey.Survey{Client: client})
		if err != nil || len(list) != 1 || list[0].Severity != "warning" {
			t.Errorf("got %+v, %v; want a warning", list, err)
		}
	})
}

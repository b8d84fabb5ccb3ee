package clustertest_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// diagnoseAt returns the problems that a view shows when it has just been opened at a node.
func diagnoseAt(t *testing.T, n *mpregtest.Node) []*diagnosis.Problem {
	t.Helper()
	s := survey.Survey{Client: n.Server().Client(), Timeout: time.Second}
	_, err := s.Sample(t.Context())
	testkit.Must(t, err)
	testkit.Pass(time.Second)
	sample, err := s.Sample(t.Context())
	testkit.Must(t, err)
	return diagnosis.Diagnose(sample)
}

func problemsAt(t *testing.T, n *mpregtest.Node) (titles []string) {
	t.Helper()
	for _, p := range diagnoseAt(t, n) {
		titles = append(titles, p.Title)
	}
	return titles
}

func wantProblems(t *testing.T, n *mpregtest.Node, want ...string) {
	t.Helper()
	if got := problemsAt(t, n); !slices.Equal(got, want) {
		t.Errorf("got the problems %q, want %q", got, want)
	}
}

// keepCalling starts a call at each interval, until the test ends.
func keepCalling(t *testing.T, interval time.Duration, call func(ctx context.Context)) {
	var calls sync.WaitGroup
	t.Cleanup(calls.Wait)
	calls.Go(func() {
		for ; t.Context().Err() == nil; testkit.Pass(interval) {
			calls.Go(func() { call(t.Context()) })
		}
	})
}

// ticks is a stream that sends n items at an interval, and then hangs.
func ticks(ctx context.Context, n int, interval time.Duration) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for i := 0; i < n && yield(i, nil); i++ {
			select {
			case <-time.After(interval):
			case <-ctx.Done():
				return
			}
		}
		<-ctx.Done()
	}
}

func subscribe(t *testing.T, c *mpreg.Client, n int, interval time.Duration) {
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		for range c.Stream(t.Context(), "ticks", n, interval) {
		}
	})
}

func TestHealthyClusterHasNoProblems(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		c := mpregtest.NewCluster(t, 6, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				s.MustRegister("ticks", ticks)
			}
			return s.Register("predict", mpreg.Func(func() error {
				testkit.Pass(time.Duration(1+i%2*99) * 5 * time.Millisecond)
				if calls.Add(1)%30 == 0 {
					return errors.New("no such user")
				}
				return nil
			}, mpreg.Idempotent()), fmt.Sprint("model=", i%2))
		}))
		entry := c.Node(0)
		client := entry.Client()
		for model := range 2 {
			keepCalling(t, 100*time.Millisecond, func(ctx context.Context) {
				_, _ = client.With(mpreg.At(fmt.Sprint("model=", model))).Call(ctx, "predict")
			})
		}
		subscribe(t, client, 1e6, 100*time.Millisecond)
		subscribe(t, client, 1e6, 15*time.Second)
		subscribe(t, client, 1, 0)
		for _, n := range c.Nodes()[1:] {
			testkit.Pass(10 * time.Second)
			testkit.Must(t, n.Stop())
			testkit.Pass(10 * time.Second)
			wantProblems(t, entry)
			n.Restart()
			wantProblems(t, entry)
		}
		testkit.Pass(time.Minute)
		wantProblems(t, entry)
	})
}

// TestRandomErrorsOfManyNodesAreNoProblem has nodes with so few calls that some fail all of them by chance.
func TestRandomErrorsOfManyNodesAreNoProblem(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 20, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register("lookup", func(found bool) error {
				testkit.Pass(150 * time.Millisecond)
				if !found {
					return errors.New("no such user")
				}
				return nil
			})
		}))
		client := c.Node(0).Client()
		var calls atomic.Int64
		keepCalling(t, 100*time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "lookup", calls.Add(1)%17 != 0) })
		for _, n := range c.Nodes()[1:] {
			testkit.Must(t, n.Stop())
			n.Restart()
			for range 3 {
				wantProblems(t, c.Node(0))
			}
		}
	})
}

func TestSlowDependencyIsListedFirst(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		c := mpregtest.NewCluster(t, 2)
		c.Node(1).Server().MustRegister("stock", func() { testkit.Pass(10*time.Millisecond + time.Duration(delay.Load())) })
		c.Node(0).Server().MustRegister("checkout", func(ctx context.Context) error {
			_, err := mpreg.FromContext(ctx).Call(context.WithoutCancel(ctx), "stock")
			return err
		})
		c.WaitConverged()
		client := c.Node(0).Client().With(mpreg.Timeout(time.Second))
		keepCalling(t, 100*time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "checkout") })
		testkit.Pass(10 * time.Second)
		delay.Store(int64(2 * time.Second))
		testkit.Pass(5 * time.Minute)
		if got := problemsAt(t, c.Node(0)); len(got) < 2 || got[0] != "stock is slower than before on node-1" || !slices.Contains(got, "checkout times out on node-0") {
			t.Errorf("got the problems %q", got)
		}
		delay.Store(0)
		testkit.Pass(diagnosis.RecentFor + time.Minute)
		wantProblems(t, c.Node(0))
	})
}

func TestSlowNetworkIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		c.Node(1).Server().MustRegister("f", func() { testkit.Pass(time.Millisecond) })
		c.WaitConverged()
		client := c.Node(0).Client()
		keepCalling(t, 100*time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "f") })
		testkit.Pass(time.Minute)
		wantProblems(t, c.Node(0))
		keepCalling(t, 405*time.Millisecond, func(context.Context) { // which delays messages
			c.Node(1).Freeze()
			testkit.Pass(400 * time.Millisecond)
			c.Node(1).Thaw()
		})
		testkit.Pass(90 * time.Second)
		wantProblems(t, c.Node(0), "f is slower than before for callers on node-0")
	})
}

func TestCallersThatGiveUpAreAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1)
		c.Node(0).Server().MustRegister("f", func() { testkit.Pass(100 * time.Millisecond) })
		client := c.Node(0).Client()
		var calls, every atomic.Int64
		every.Store(20)
		keepCalling(t, 200*time.Millisecond, func(ctx context.Context) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			if calls.Add(1)%every.Load() == 0 {
				time.AfterFunc(50*time.Millisecond, cancel)
			}
			_, _ = client.Call(ctx, "f")
		})
		testkit.Pass(time.Minute)
		wantProblems(t, c.Node(0))
		every.Store(3)
		testkit.Pass(5 * time.Minute)
		wantProblems(t, c.Node(0), "Callers give up on f on node-0")
	})
}

func TestLostWorkerIsAProblemUntilReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFragileWorkers(t, idempotentF, 1)
		victim := f.start(0, idempotentF)
		synctest.Wait()
		_ = victim.Close()
		testkit.Pass(time.Minute)
		wantProblems(t, f.Node(0), "A worker of f has lost its connection on node-0")
		victim = f.start(0, idempotentF)
		wantProblems(t, f.Node(0))
		for range 6 {
			_ = victim.Close()
			testkit.Pass(time.Second)
			victim = f.start(0, idempotentF)
			testkit.Pass(7 * time.Second)
		}
		wantProblems(t, f.Node(0), "A worker of f has lost its connection on node-0")
	})
}

func TestConnectionsThatKeepBreakingAreAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1)
		var cuts atomic.Int32
		cuts.Store(8)
		s := joinThrough(t, c, func(conn net.Conn) net.Conn {
			if cuts.Add(-1) >= 0 {
				time.AfterFunc(15*time.Second, func() { _ = conn.Close() })
			}
			return conn
		})
		testkit.Pass(25 * time.Second)
		wantProblems(t, c.Node(0))
		testkit.Pass(75 * time.Second)
		if got, want := problemsAt(t, c.Node(0)), "Connections to "+s.Name()+" fail on node-0"; !slices.Contains(got, want) {
			t.Errorf("got the problems %q, want %q among them", got, want)
		}
		testkit.Pass(3 * time.Minute)
		wantProblems(t, c.Node(0))
	})
}

func TestDuplicateNameIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Name = fmt.Sprint("n", min(i, 1)) }))
		testkit.Pass(30 * time.Second)
		wantProblems(t, c.Node(0))
		testkit.Pass(time.Minute)
		wantProblems(t, c.Node(0), "Another node has the same name on n1")
		testkit.Must(t, c.Node(2).Stop())
		wantProblems(t, c.Node(0))
	})
}

func TestFailuresInCallersAreProblems(t *testing.T) {
	undecodable := func(ctx context.Context, c *mpreg.Client) { _, _ = mpreg.Call[int](ctx, c, "f", "text") }
	for name, tt := range map[string]struct {
		inProcess    bool
		call         func(context.Context, *mpreg.Client)
		title, cause string
	}{
		"result":            {false, undecodable, "f fails", "in the caller: cannot decode result into int"},
		"result in process": {true, undecodable, "f fails", "in the caller: cannot decode result into int"},
		"request": {false, func(ctx context.Context, c *mpreg.Client) {
			_, _ = c.Call(ctx, "f", strings.Repeat("x", 300<<10))
		}, "f rejects calls", "in the caller: request of"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = 256 << 10 }))
				c.Node(1).Server().MustRegister("f", func(s string) string { return s })
				c.WaitConverged()
				client := c.Node(0).Client()
				if tt.inProcess {
					client = c.Node(0).Server().Client()
				}
				keepCalling(t, 100*time.Millisecond, func(ctx context.Context) { tt.call(ctx, client) })
				wantProblems(t, c.Node(1), tt.title)
				records, err := mpreg.Call[[]mpreg.RequestRecord](t.Context(), client, "mpreg.requests", mpreg.Kwargs{"errors": true})
				if err != nil || len(records) == 0 || !strings.HasPrefix(records[0].Error.Message, tt.cause) {
					t.Errorf("got %+v, %v; want an error that begins with %q", records, err, tt.cause)
				}
			})
		})
	}
}

// slowReader delays what a connection receives.
type slowReader struct {
	net.Conn
	delay *atomic.Int64
}

func (c slowReader) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	testkit.Pass(time.Duration(c.delay.Swap(0)))
	return n, err
}

func TestEachTimeoutCountsOnce(t *testing.T) {
	for name, tt := range map[string]struct {
		work, transit time.Duration
		size          int
		want          int64
		withdrawn     bool
	}{
		"in time":       {work: 100 * time.Millisecond, transit: 100 * time.Millisecond},
		"slow function": {work: time.Second, want: 5},
		"slow proxy":    {transit: time.Second, want: 5},
		"large result":  {transit: time.Second, size: 100 << 10, want: 5},
		"unsent result": {transit: time.Second, size: 1 << 20, withdrawn: true},
		"both":          {work: time.Second, transit: time.Second, want: 5},
	} {
		for provider := range 2 {
			t.Run(fmt.Sprint(name, " on node ", provider), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var delay atomic.Int64
					c := mpregtest.NewCluster(t, 2)
					c.Node(provider).Server().MustRegister("f", func() string {
						delay.Store(int64(tt.transit))
						testkit.Pass(tt.work)
						return strings.Repeat("x", tt.size)
					})
					c.WaitConverged()
					client := c.Node(0).Client(mpreg.WithDialer(func(ctx context.Context, network, address string) (net.Conn, error) {
						conn, err := c.Dial(ctx, network, address)
						return slowReader{conn, &delay}, err
					}))
					var seen, counted int64
					for range 5 {
						if _, err := client.With(mpreg.Timeout(500*time.Millisecond)).Call(t.Context(), "f"); err != nil {
							seen++
						}
						testkit.Pass(2 * time.Second)
					}
					for _, a := range c.Node(0).Server().Activity() {
						counted += a.TimedOut
					}
					if tt.withdrawn {
						wantProblems(t, c.Node(0), "Callers are refused (congestion) on node-0")
					} else if seen != tt.want || counted != tt.want {
						t.Errorf("the caller saw %d timeouts and the node counted %d, want %d", seen, counted, tt.want)
					}
				})
			})
		}
	}
}

func TestRequestsThatCannotBeReadAreRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mpregtest.NewCluster(t, 1).Node(0)
		n.Server().MustRegister("f", func() {})
		r := mpreg.NewRequest()
		for range 10_001 {
			r.Add("f")
		}
		client := n.Client()
		keepCalling(t, time.Second, func(ctx context.Context) { _, _ = client.Do(ctx, r) })
		testkit.Pass(5500 * time.Millisecond) // a call falls between the samples
		wantProblems(t, n, "(other) rejects calls", "Callers are refused (cmds_entries) on node-0")
	})
}

func TestCallerCannotReportHiddenFunction(t *testing.T) {
	name := filepath.Join(t.TempDir(), "access.toml")
	rules := fmt.Sprintf(`caller = [{name = "app", token = "sha256:%x", call = ["own", "echo"]}]`, sha256.Sum256([]byte("app")))
	testkit.Must(t, os.WriteFile(name, []byte(rules), 0o600))
	synctest.Test(t, func(t *testing.T) {
		file, err := access.Open(name)
		testkit.Must(t, err)
		n := mpregtest.NewCluster(t, 1,
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = 256 << 10 }),
			mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return file.Options(nil) })).Node(0)
		client := n.Client(mpreg.WithToken("app"))
		for _, function := range []string{"own", "hidden"} {
			n.Server().MustRegister(function, func(string) {})
			if _, err := client.Call(t.Context(), function, strings.Repeat("x", 300<<10)); !errors.Is(err, mpreg.ResourceExhausted) {
				t.Fatalf("%s: got %v, want resource_exhausted", function, err)
			}
		}
		synctest.Wait()
		list, err := mpreg.Call[[]mpreg.Activity](t.Context(), n.Server().Client(), "mpreg.activity", mpreg.Kwargs{"detail": true})
		list = slices.DeleteFunc(list, func(a mpreg.Activity) bool { return a.Errors == 0 })
		if err != nil || len(list) != 1 || list[0].Name != "own" {
			t.Errorf("got %+v, %v; want an error of own", list, err)
		}
	})
}

func TestEqualHalvesStayAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 4, mpregtest.Seeds(1))
		c.Partition([]int{0, 1}, []int{2, 3})
		testkit.Pass(15 * time.Minute)
		wantProblems(t, c.Node(0), "Lost members have not returned on node-0, node-1")
		wantProblems(t, c.Node(2), "Connections to the seed ws://node-0 fail on node-2, node-3")
		c.Heal()
		c.WaitConverged()
		wantProblems(t, c.Node(0))
	})
}

func TestRefusedCallersAndFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1,
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxLinks = 20 }),
			mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
				return []mpreg.ServerOption{mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
					if c.Token != "good" {
						return mpreg.Identity{}, errors.New("unknown token " + c.Token)
					}
					return mpreg.Identity{Name: "good"}, nil
				})}
			}))
		n := c.Node(0)
		for range 5 {
			wantProblems(t, n)
			stranger := n.Client(mpreg.WithToken("secret"))
			_, _ = stranger.Call(t.Context(), "echo", 1)
			testkit.Must(t, stranger.Close())
		}
		wantProblems(t, n, "Callers are refused (unauthenticated) on node-0")
		if text := fmt.Sprint(n.Server().Status().Symptoms); strings.Contains(text, "secret") {
			t.Errorf("the status quotes the authenticator: %s", text)
		}
		testkit.Pass(time.Minute)
		for range 18 {
			_, err := n.Client(mpreg.WithToken("good")).Call(t.Context(), "echo", 1)
			testkit.Must(t, err)
		}
		wantProblems(t, n, "The number of connections (MPREG_MAX_LINKS) is near its limit on node-0")
	})
}

package clustertest_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestLimitHoldsUnderOverload sends one key ten times the calls that its owner can run, through all nodes, and hedges them.
func TestLimitHoldsUnderOverload(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		const limit, service = 100, 10 * time.Millisecond
		c := newEmbeddedCluster(t, 20, func(_ int, s *mpreg.Server) error {
			var hits atomic.Int64
			hit := func() bool {
				testkit.Pass(service)
				return hits.Add(1) <= limit
			}
			return s.Register("hit", mpreg.Func(hit, mpreg.Sharded(), mpreg.Idempotent(), mpreg.MaxConcurrent(2)))
		})
		var allowed, denied atomic.Int64
		var running sync.WaitGroup
		for i := range 2000 {
			client := c.Node(i%20).Server().Client().With(mpreg.Key("ada"), mpreg.Hedge(time.Millisecond), mpreg.Timeout(time.Second))
			running.Go(func() {
				switch ok, err := mpreg.Call[bool](t.Context(), client, "hit"); {
				case err != nil:
					testkit.WantError(t, "a call beyond the capacity", err, mpreg.ResourceExhausted, mpreg.ExecutedNo)
				case ok:
					allowed.Add(1)
				default:
					denied.Add(1)
				}
			})
			testkit.Pass(service / 20)
		}
		running.Wait()
		if allowed.Load() != limit || denied.Load() < 90 {
			t.Errorf("%d hits were allowed and %d denied, want %d and about 100", allowed.Load(), denied.Load(), limit)
		}
	})
}

// TestRollingRestartMovesKeysTwice calls all keys, through one node after the other, throughout a rolling restart.
func TestRollingRestartMovesKeysTwice(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 20, registerWhere(mpreg.Sharded()))
		through := func(i int) [placedKeys]string { return placeKeys(t, c.Node(i%20).Server().Client()) }
		home := through(0)
		for i, node := range c.Nodes() {
			away, successors := home, map[int]*mpreg.Server{}
			for key := range placedKeys {
				if home[key] == node.Name() {
					away[key] = ownersOf(t, node.Server(), key, 2)[1].Name
					successors[key] = c.Node(slices.IndexFunc(c.Nodes(), func(n *mpregtest.Node) bool { return n.Name() == away[key] })).Server()
				}
			}
			stopped := testkit.Later(func() (any, error) { return nil, node.Stop() })
			last := home
			for k := range 4 {
				for key, got := range through(i + 1 + 5*k) {
					if got != last[key] && got != away[key] {
						t.Errorf("while %s stops, key %d has moved from %s to %s", node.Name(), key, last[key], got)
					}
					last[key] = got
				}
			}
			testkit.Must(t, (<-stopped).Err)
			last = through(i + 1)
			node.Restart()
			for k := range 4 {
				allowed := home // a successor may keep a key until it learns of the restart
				for key, successor := range successors {
					allowed[key] = ownersOf(t, successor, key, 1)[0].Name
				}
				for key, got := range through(i + 5*k) {
					if got != home[key] && got != allowed[key] {
						t.Errorf("after %s has started, key %d is on %s, want %s", node.Name(), key, got, home[key])
					}
				}
			}
			c.WaitConverged()
			if last != away || through(i+1) != home {
				t.Errorf("the keys of %s have not moved away and back", node.Name())
			}
		}
	})
}

func TestOwnersPredictRouting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 4, registerWhere(mpreg.Sharded()))
		var order [placedKeys][]mpreg.Provider
		for key := range placedKeys {
			for _, node := range c.Nodes() {
				owners, err := node.Server().Owners(t.Context(), "where", strconv.Itoa(key), 9)
				if err != nil || len(owners) != 4 || order[key] != nil && !slices.Equal(owners, order[key]) {
					t.Fatalf("key %d at %s: got %v, %v; the others have %v", key, node.Name(), owners, err, order[key])
				}
				order[key] = owners
			}
		}
		check := func(without string) {
			for key, got := range placeKeys(t, c.Node(0).Client()) {
				want := slices.DeleteFunc(slices.Clone(order[key]), func(p mpreg.Provider) bool { return p.Name == without })[0]
				if got != want.Name {
					t.Errorf("key %d ran on %s, want %s", key, got, want.Name)
				}
			}
		}
		check("")
		c.Node(2).Server().Unregister("where")
		check(c.Node(2).Name()) // at once, before the others know
		if owners, err := c.Node(0).Server().Owners(t.Context(), "where", "ada", 1, "gpu"); len(owners) > 0 || err != nil {
			t.Errorf("owners with a loc that nobody has: %v, %v", owners, err)
		}
	})
}

func TestKeysSurviveCrashOfTheirOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 5, registerWhere(mpreg.Sharded(), mpreg.Idempotent()))
		client := c.Node(0).Server().Client()
		before := placeKeys(t, client)
		c.Node(3).Kill()
		for key, node := range placeKeys(t, client) {
			if moved := node != before[key]; moved != (before[key] == c.Node(3).Name()) {
				t.Errorf("key %d was on %s, and is on %s", key, before[key], node)
			}
		}
	})
}

func TestPausedOwnerKeepsItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 5, registerWhere(mpreg.Sharded()))
		client := c.Node(0).Server().Client()
		before := placeKeys(t, client)
		c.Node(3).Freeze()
		time.AfterFunc(5*time.Second, c.Node(3).Thaw)
		testkit.Pass(4500 * time.Millisecond) // it is suspect by now
		if placeKeys(t, client) != before {
			t.Error("keys have moved")
		}
	})
}

func TestStartingAndDrainingNodesAgreeOnKeys(t *testing.T) {
	for name, opts := range map[string][]mpreg.FuncOption{"hint": nil, "sharded": {mpreg.Sharded()}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newEmbeddedCluster(t, 5, registerWhere(opts...))
				node, others := c.Node(4), c.Node(0).Server().Client()
				before := placeKeys(t, others)
				node.Server().MustRegister("session", func(ctx context.Context) bool {
					testkit.Pass(10 * time.Second)
					return placeKeys(t, mpreg.FromContext(ctx)) == placeKeys(t, others)
				})
				agrees := testkit.Later(func() (bool, error) { return mpreg.Call[bool](t.Context(), node.Server().Client(), "session") })
				synctest.Wait()
				testkit.Must(t, node.Stop())
				if got := <-agrees; !got.Value {
					t.Errorf("the draining node routes keys differently (%v)", got.Err)
				}
				testkit.Pass(time.Second)
				node.Restart()
				if placeKeys(t, node.Server().Client()) != before {
					t.Error("the starting node routes keys differently")
				}
			})
		})
	}
}

func TestGraphsRespectOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 4, func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return errors.Join(registerWhere(mpreg.Sharded(), mpreg.MaxConcurrent(1))(i, s), s.Register("id", func(key int) int { return key }))
		})
		client := c.Node(0).Client()
		want := owners(t, c.Node(0).Server())
		for key := range 10 {
			r := mpreg.NewRequest()
			id := r.Add("id", key)
			computed := r.Add("where", id).Key(id)
			each := r.Add("where", r.Add("echo", make([]int, 30)).Each()).Key(key)
			r.Return(computed, each)
			response, err := client.Do(t.Context(), r)
			testkit.Must(t, err)
			node, _ := mpreg.Get[string](response, computed)
			nodes, _ := mpreg.Get[[]string](response, each)
			if got := slices.Compact(append(nodes, node)); len(nodes) != 30 || !slices.Equal(got, want[key:key+1]) {
				t.Errorf("key %d ran on %q, want %s", key, got, want[key])
			}
		}
		chain := mpreg.NewRequest()
		chain.Add("where", chain.Add("id", 1))
		_, err := client.Do(t.Context(), chain)
		testkit.WantError(t, "a command without a key that follows another", err, mpreg.InvalidRequest, mpreg.ExecutedNo)
	})
}

func TestCallMustNameShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 3, func(i int, s *mpreg.Server) error {
			put := mpreg.Func(func() int { return i }, mpreg.Sharded())
			return errors.Join(registerWhere(mpreg.Sharded())(i, s), s.SetResources("zone=a"), s.Register("put", put, fmt.Sprint("shard=", i)))
		})
		client := c.Node(0).Client()
		for name, option := range map[string]mpreg.CallOption{
			"nothing": nil, "a resource": mpreg.At("zone=a"), "a key": mpreg.Key(1), "a node": mpreg.OnNode(c.Node(1).Name()),
		} {
			_, err := client.With(option).Call(t.Context(), "put")
			testkit.WantError(t, "sharded by locs, with "+name, err, mpreg.InvalidRequest, mpreg.ExecutedNo)
		}
		if got, err := mpreg.Call[int](t.Context(), client.With(mpreg.At("zone=a", "shard=2")), "put"); got != 2 || err != nil {
			t.Errorf("with a shard: got %d, %v", got, err)
		}
		_, err := client.With(mpreg.At("zone=a")).Call(t.Context(), "where")
		testkit.WantError(t, "sharded by key, without one", err, mpreg.InvalidRequest, mpreg.ExecutedNo)
		replies := 0
		for reply, err := range mpreg.CallAll[string](t.Context(), client, "where") {
			if replies++; err != nil || reply.Value != reply.Node {
				t.Errorf("CallAll: got %v, %v", reply, err)
			}
		}
		if d := c.Node(0).Server().Describe("where"); replies != 3 || !d[0].Sharded {
			t.Errorf("%d replies, and the description %+v", replies, d)
		}
	})
}

func TestStoppedShardDiffersFromUnknownLoc(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 4, func(i int, s *mpreg.Server) error { return s.Register("get", func() {}, fmt.Sprint("shard=", i)) })
		c.Node(1).Server().Unregister("get")
		_, err := c.Node(1).Server().Client().With(mpreg.At("shard=1")).Call(t.Context(), "get")
		if e, _ := errors.AsType[*mpreg.Error](err); e == nil || e.Details["lost"] != true {
			t.Errorf("before the removal is announced: got %#v", e)
		}
		c.Node(2).Kill()
		testkit.Must(t, c.Node(3).Stop())
		c.WaitConverged()
		for loc, lost := range map[string]any{"shard=1": true, "shard=2": true, "shard=3": true, "shard=4": nil, "shrad=2": nil} {
			_, err := c.Node(0).Client().With(mpreg.At(loc)).Call(t.Context(), "get")
			if e, _ := errors.AsType[*mpreg.Error](err); e == nil || e.Code != mpreg.Unavailable || e.Details["lost"] != lost {
				t.Errorf("%s: got %#v, want the detail lost to be %v", loc, e, lost)
			}
		}
	})
}

// owners returns the name of the owner of each key.
func owners(t *testing.T, s *mpreg.Server) (names [placedKeys]string) {
	for key := range placedKeys {
		names[key] = ownersOf(t, s, key, 1)[0].Name
	}
	return names
}

func ownersOf(t *testing.T, s *mpreg.Server, key, n int) []mpreg.Provider {
	list, err := s.Owners(t.Context(), "where", strconv.Itoa(key), n)
	testkit.Must(t, err)
	return list
}

// TestNodeOwnsNoKeyUntilItHasJoined starts a node whose dials fail at once for some time.
func TestNodeOwnsNoKeyUntilItHasJoined(t *testing.T) {
	for name, outage := range map[string]time.Duration{"joins late": time.Second, "stays alone for long": 10 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newEmbeddedCluster(t, 3, registerWhere(mpreg.Sharded()))
				began := time.Now()
				late := startOutside(t, c, mpreg.Config{}, func(ctx context.Context, network, addr string) (net.Conn, error) {
					if time.Since(began) < outage {
						return nil, syscall.ECONNREFUSED
					}
					return c.Dial(ctx, network, addr)
				})
				if got := late.Status().Symptoms; len(got) != 1 || !strings.Contains(got[0].Cause, "refused") {
					t.Errorf("got the symptoms %+v, want the seed's error", got)
				}
				if outage > time.Second {
					testkit.Pass(outage - time.Minute)
					_, err := late.Client().With(mpreg.Key(1)).Call(t.Context(), "where")
					testkit.WantError(t, "a call on a node that has met no other", err, mpreg.Unavailable, mpreg.ExecutedNo)
					testkit.Pass(3 * time.Minute)
				}
				first := placeKeys(t, late.Client())
				testkit.Pass(time.Minute)
				if settled := placeKeys(t, late.Client()); first != settled {
					t.Errorf("the first calls ran on %v, want %v", first, settled)
				}
			})
		})
	}
}

func TestRejectedNodeOwnsNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 3, registerWhere(mpreg.Sharded()))
		stranger := startOutside(t, c, mpreg.Config{ClusterID: "other"}, c.Dial)
		for range 2 {
			_, err := stranger.Client().With(mpreg.Key(1)).Call(t.Context(), "where")
			testkit.WantError(t, "a call on a rejected node", err, mpreg.Unavailable, mpreg.ExecutedNo)
			testkit.Pass(time.Minute)
		}
	})
}

func TestOwnershipIfSeedIsNoNode(t *testing.T) {
	self := []string{"ws://outside:6747"}
	for name, tt := range map[string]struct {
		status int
		peers  []string
	}{
		"wrong path":              {status: 404},
		"catch-all page":          {status: 200},
		"redirect":                {status: 302},
		"wrong middleware":        {status: 500, peers: self},
		"first host with a node":  {status: 404, peers: self},
		"proxy without a backend": {status: 502},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dial := func(context.Context, string, string) (net.Conn, error) {
					near, far := net.Pipe()
					go func() {
						defer far.Close()
						_, _ = http.ReadRequest(bufio.NewReader(far))
						_, _ = fmt.Fprintf(far, "HTTP/1.1 %d Error\r\nContent-Length: 0\r\n\r\n", tt.status)
					}()
					return near, nil
				}
				s := startOutside(t, newEmbeddedCluster(t, 1, registerWhere()), mpreg.Config{Peers: tt.peers}, dial)
				_, err := s.Client().With(mpreg.Key(1)).Call(t.Context(), "where")
				testkit.WantError(t, "a sharded call", err, mpreg.Unavailable, mpreg.ExecutedNo)
				if owners, err := s.Owners(t.Context(), "where", "1", 1); err == nil {
					t.Errorf("got the owners %v and the error %v", owners, err)
				}
				if !s.Status().Ready {
					t.Error("the node is not ready, which would stall a rollout")
				}
			})
		})
	}
}

// startOutside starts a provider of the sharded "where" that has a node of c as its seed.
func startOutside(t *testing.T, c *mpregtest.Cluster, cfg mpreg.Config, dial func(context.Context, string, string) (net.Conn, error)) *mpreg.Server {
	cfg.Name = "outside"
	cfg.Peers = append(cfg.Peers, c.Node(0).URL())
	s, err := mpreg.NewServer(cfg, mpreg.WithMount("ws://outside:6747"), mpreg.WithDialer(dial), mpreg.WithLogger(testkit.Quiet))
	testkit.Must(t, err)
	testkit.Must(t, registerWhere(mpreg.Sharded())(0, s))
	stopped := testkit.Later(func() (any, error) { return nil, s.Serve(t.Context()) })
	t.Cleanup(func() { testkit.Must(t, (<-stopped).Err) })
	testkit.Pass(500 * time.Millisecond)
	return s
}

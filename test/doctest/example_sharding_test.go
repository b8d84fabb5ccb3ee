package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// These examples back docs/guides/sharding.md, and the host service of docs/guides/embedding.md.

type hitLimiter struct{ hits atomic.Int64 }

func (l *hitLimiter) hit(string) bool { return l.hits.Add(1) == 1 }

type shardStore struct{}

func (shardStore) put(string) {}

func (shardStore) save() error {
	fmt.Println("saved") //nolint:forbidigo // the output of an example
	return nil
}

// serveUntilStopped runs a node, and returns a function that stops it.
func serveUntilStopped(server *mpreg.Server) (stop func()) {
	running, cancel := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- server.Serve(running) }()
	check(server.Ready(ctx))
	return func() {
		cancel()
		check(<-served)
	}
}

func Example_guideShardsByKey() {
	server, err := mpreg.NewServer(mpreg.Config{}, quiet)
	check(err)
	defer serveUntilStopped(server)()
	client, user, limiter := server.Client(), "ada", new(hitLimiter)
	server.MustRegister("hit", mpreg.Func(limiter.hit, mpreg.Sharded()))
	for range 2 {
		allowed, err := mpreg.Call[bool](ctx, client.With(mpreg.Key(user)), "hit", user)
		fmt.Println(allowed, err)
	}
	replicate := func() error {
		owners, err := server.Owners(ctx, "hit", user, 2)
		if err != nil {
			return err
		}
		for _, owner := range owners[min(1, len(owners)):] {
			_, err = client.With(mpreg.OnNode(owner.ID)).Call(ctx, "hit", user)
		}
		return err
	}
	check(replicate())
	// Output:
	// true <nil>
	// false <nil>
}

func Example_guideShardsByLoc() {
	server, failure := mpreg.NewServer(mpreg.Config{}, quiet)
	check(failure)
	defer serveUntilStopped(server)()
	var store shardStore
	err := server.Register("put", mpreg.Func(store.put, mpreg.Sharded()), "shard=7")
	check(err)
	_, err = server.Client().Call(ctx, "put", "tea")
	fmt.Println(errors.Is(err, mpreg.InvalidRequest))
	giveUp := func() error {
		if err := server.UnregisterAndWait(ctx, "put", "shard=7"); err != nil {
			return err
		}
		return store.save()
	}
	check(giveUp())
	// Output:
	// true
	// saved
}

func Example_guideHostService() {
	server, err := mpreg.NewServer(mpreg.Config{}, quiet)
	check(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	web := &http.Server{ReadHeaderTimeout: time.Minute}
	ended := make(chan error, 1)
	go func() { ended <- web.Serve(listener) }()
	server.BeforeDrain(web.Shutdown)
	serveUntilStopped(server)()
	fmt.Println(<-ended)
	// Output: http: Server closed
}

func whileOwner(ctx context.Context, server *mpreg.Server, function, key string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for range server.Watch(ctx) {
			owners, _ := server.Owners(ctx, function, key, 1)
			if len(owners) == 0 || owners[0].ID != server.ID() {
				return
			}
		}
	}()
	return ctx, cancel
}

func TestWhileOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2)
		first := cluster.Node(0).Server()
		listen := mpreg.Func(func() {}, mpreg.Sharded())
		first.MustRegister("listen", listen)
		var rooms [16]context.Context
		for i := range rooms {
			room, cancel := whileOwner(t.Context(), first, "listen", strconv.Itoa(i))
			t.Cleanup(cancel)
			rooms[i] = room
		}
		synctest.Wait()
		cluster.Node(1).Server().MustRegister("listen", listen)
		cluster.WaitConverged()
		synctest.Wait()
		for i, room := range rooms {
			owners, err := first.Owners(t.Context(), "listen", strconv.Itoa(i), 1)
			check(err)
			if got, want := room.Err() != nil, owners[0].ID != first.ID(); got != want {
				t.Errorf("room %d has ended: got %t, want %t", i, got, want)
			}
		}
	})
}

func Example_guideNumberOfShards() {
	server, failure := mpreg.NewServer(mpreg.Config{}, quiet)
	check(failure)
	defer serveUntilStopped(server)()
	client, total := server.Client(), 2
	server.MustRegister("search.shards", func() int { return total })
	server.MustRegister("search", func(string) int { return 1 }, "shard=1")
	search := func() error {
		n, err := mpreg.Call[int](ctx, client, "search.shards")
		if err != nil {
			return err
		}
		r := mpreg.NewRequest()
		hits := r.Add("search", "go").AtEach("shard=*").RequireShards(n)
		resp, err := client.Do(ctx, r)
		if err == nil {
			fmt.Println(resp.ShardsOf(hits))
		}
		return err
	}
	fmt.Println(errors.Is(search(), mpreg.Unavailable))
	server.MustRegister("search", func(string) int { return 2 }, "shard=2")
	check(search())
	// Output:
	// true
	// [shard=1 shard=2]
}

package dataflow

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/engine/transfer"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

var (
	command = enginetest.Command
	errBoom = rpcerr.New(rpcerr.Failed, rpcerr.ExecutedYes, "boom")
	large   = enginetest.JSON(`"` + strings.Repeat("x", 98) + `"`)
)

// A fixture is a table whose test plays the scheduler, and a node that holds results for it.
type fixture struct {
	Table
	t      *testing.T
	holder *enginetest.Remote
	rerun  func(ctx context.Context, r *Record) Outcome

	fetchError atomic.Pointer[rpcerr.Error] // the holder's response to a fetch, unless it is nil
}

func withTable(t *testing.T, commands []wire.Command, test func(t *testing.T, f *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		env := enginetest.NewEnv(t)
		enginetest.OpenStore(t, env)
		f := &fixture{t: t}
		f.holder = enginetest.Connect(t, env, "holder", f.serveFetch)
		j := enginetest.NewJob(t, env, enginetest.Request(commands...))
		fallbacks := new(Fallbacks)
		fallbacks.Init(j)
		f.Init(j, &transfer.Leases{Self: env.Node.ID, Store: env.Store, Cluster: env.Cluster}, fallbacks, f)
		test(t, f)
		f.Close(job.Carrier{})
		if leases, _, _ := env.Store.Stats(); leases != 0 {
			t.Errorf("%d leases are left", leases)
		}
	})
}

func (f *fixture) serveFetch(*wire.Request) *wire.Response {
	if err := f.fetchError.Load(); err != nil {
		return &wire.Response{Error: err}
	}
	return enginetest.Result(large)
}

func (f *fixture) Rerun(ctx context.Context, r *Record) Outcome { return f.rerun(ctx, r) }

// finish stores the result of a command that ran on the holder.
func (f *fixture) finish(index int, v codec.Value, idempotent bool) {
	f.t.Helper()
	if err := f.Store(&Outcome{Record: f.Record(index), Value: v, Node: "holder", Idempotent: idempotent}); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) resolve(r *Record) job.Inputs {
	f.t.Helper()
	c := f.Consumer(r)
	in, err := c.Resolve()
	if err != nil {
		f.t.Fatal(err)
	}
	return in
}

func (f *fixture) wantReleased(want ...bool) {
	f.t.Helper()
	for i := range want {
		if got := f.get(f.Record(i)).released; got != want[i] {
			f.t.Fatalf("command %d is released: %v, want %v", i, got, want[i])
		}
	}
}

func (f *fixture) wantNotices(want ...string) {
	f.t.Helper()
	synctest.Wait()
	if got := f.holder.Notices(); !slices.Equal(got, want) {
		f.t.Fatalf("the holder got %q, want %q", got, want)
	}
}

func TestLargeResultBecomesSplice(t *testing.T) {
	withTable(t, []wire.Command{command("a", "f"), command("b", "f"), command("c", "f", "a", "b")}, func(t *testing.T, f *fixture) {
		f.finish(0, enginetest.JSON("1"), false)
		f.finish(1, large, false)
		in := f.resolve(f.Record(2))
		if in.Args[0].String() != "1" || len(in.Splices) != 1 || in.Splices[0].Arg != 1 || wire.LeaseOf(in.Splices[0].Value).Node != "self" {
			t.Errorf("got %+v, want 1 and a local lease", in)
		}
		f.finish(2, large, false)
		if held := f.Close(job.Carrier{}); held != 100 || f.Value(2).String() != large.String() || f.RenewsLeases() {
			t.Errorf("%d bytes are held for the result %v", held, f.Value(2))
		}
	})
}

func TestLeaseIsRenewedUntilLastConsumer(t *testing.T) {
	withTable(t, []wire.Command{command("a", "f"), command("b", "f", "a"), command("c", "f", "a")}, func(t *testing.T, f *fixture) {
		f.finish(0, f.holder.Lease(1), false)
		f.finish(1, enginetest.JSON("1"), false)
		testkit.Pass(resultstore.LeaseTTL)
		f.wantNotices("renew", "renew", "renew")
		f.finish(2, enginetest.JSON("1"), false)
		testkit.Pass(resultstore.LeaseTTL)
		f.wantNotices("renew", "renew", "renew", "release")
		if !f.RenewsLeases() {
			t.Error("a table with a timer is confined")
		}
	})
}

func TestInputIsRetainedForRecomputation(t *testing.T) {
	for _, idempotent := range []bool{true, false} {
		withTable(t, []wire.Command{command("a", "f"), command("b", "f", "a"), command("c", "f", "b")}, func(t *testing.T, f *fixture) {
			f.finish(0, enginetest.JSON("1"), false)
			f.finish(1, f.holder.Lease(1), idempotent)
			f.wantReleased(!idempotent, false)
			f.finish(2, enginetest.JSON("3"), false)
			f.wantReleased(true, true)
		})
	}
}

func TestHeldBytesAreLimited(t *testing.T) {
	withTable(t, []wire.Command{command("a", "f"), command("b", "f")}, func(t *testing.T, f *fixture) {
		f.job.Node.Config.MaxMessageBytes = 100 / job.MaxHeldFactor
		f.finish(0, large, false)
		testkit.WantError(t, "call", f.Store(&Outcome{Record: f.Record(1), Value: enginetest.JSON("1")}), rpcerr.ResourceExhausted, rpcerr.ExecutedYes)
	})
}

func TestRoutingKeyFromResult(t *testing.T) {
	keyed := wire.Command{Name: "b", Function: "f", Refs: wire.Refs{{Pointer: wire.KeyPath, Command: "a", Path: []string{"user"}}}}
	withTable(t, []wire.Command{command("a", "f"), keyed}, func(t *testing.T, f *fixture) {
		f.finish(0, enginetest.JSON(`{"user":"ada lovelace"}`), false)
		if f.Record(0).MayStayRemote() || f.resolve(f.Record(1)).Key != route.HashKey("ada lovelace") {
			t.Error("want the result on this node, and the key from its field")
		}
	})
	withTable(t, []wire.Command{command("a", "f"), keyed}, func(t *testing.T, f *fixture) {
		f.finish(0, enginetest.JSON(`{"user":[]}`), false)
		c := f.Consumer(f.Record(1))
		_, err := c.Resolve()
		testkit.WantError(t, "call", err, rpcerr.InvalidArgument, rpcerr.ExecutedNo)
	})
}

func TestOnlyOptionalCommandFallsBack(t *testing.T) {
	optional := command("b", "f", "a")
	optional.Options = &wire.CommandOptions{Optional: &wire.Optional{Fallback: enginetest.JSON("-1")}}
	withTable(t, []wire.Command{command("a", "f"), optional, command("c", "f", "b")}, func(t *testing.T, f *fixture) {
		fallbacks := f.fallbacks
		a, b := Outcome{Record: f.Record(0), Err: errBoom}, Outcome{Record: f.Record(1), Err: errBoom}
		if fallbacks.Apply(t.Context(), &a); a.Err == nil {
			t.Fatal("the input of an optional command may fail")
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		fallbacks.Apply(canceled, &b)
		if b.Err == nil {
			t.Fatal("a canceled request uses a fallback")
		}
		fallbacks.Apply(t.Context(), &b)
		if b.Err != nil || b.Value.String() != "-1" || len(fallbacks.LeftOut()) != 1 {
			t.Errorf("got %+v, and left out %v", b, fallbacks.LeftOut())
		}
	})
}

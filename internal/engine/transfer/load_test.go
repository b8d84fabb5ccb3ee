package transfer

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func leasesOf(env *enginetest.Env) *Leases {
	return &Leases{Self: env.Node.ID, Store: env.Store, Cluster: env.Cluster}
}

// load returns the arguments of a command that takes each value as a whole.
func load(t *testing.T, env *enginetest.Env, values ...codec.Value) ([]string, error) {
	inv := &hook.Invocation{Command: "b", Args: make([]codec.Value, len(values))}
	var splices []wire.Splice
	for i, v := range values {
		splices = append(splices, wire.Splice{Arg: i, Value: v, Command: "a"})
	}
	in, err := leasesOf(env).Load(t.Context(), enginetest.NewJob(t, env, enginetest.Request(enginetest.Command("b", "f"))), inv, splices)
	if err != nil {
		return nil, err
	}
	defer in.Release()
	var args []string
	for _, arg := range inv.Args {
		args = append(args, arg.String())
	}
	return args, nil
}

func TestLoadFetchesEachResultOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := enginetest.NewEnv(t)
		enginetest.OpenStore(t, env)
		holder := enginetest.Connect(t, env, "holder", enginetest.Returns(`"remote"`))
		local := env.Store.Hold(enginetest.JSON(`"local"`), resultstore.UntilReleased, env.Node.ID)
		args, err := load(t, env, holder.Lease(1), local, holder.Lease(1))
		if want := []string{`"remote"`, `"local"`, `"remote"`}; err != nil || !slices.Equal(args, want) {
			t.Errorf("got %s, %v; want %s", args, err, want)
		}
		if n := len(holder.Requests()); n != 1 {
			t.Errorf("%d fetches, want 1", n)
		}
	})
}

// TestLoadSaysWhatIsLost checks that only a result that is gone is reported as lost, which has it recomputed.
func TestLoadSaysWhatIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := enginetest.NewEnv(t)
		enginetest.OpenStore(t, env)
		busy := enginetest.Connect(t, env, "busy", enginetest.Fails(rpcerr.InFlightError("in_flight", 1, "")))
		released := env.Store.Hold(enginetest.JSON("1"), resultstore.UntilReleased, env.Node.ID)
		leasesOf(env).Discard(released)
		for name, row := range map[string]struct {
			input codec.Value
			code  rpcerr.Code
			lost  any
		}{
			"released":     {released, rpcerr.Unavailable, "a"},
			"unknown node": {(&wire.Lease{Node: "gone", Size: 1}).Value(), rpcerr.Unavailable, "a"},
			"busy node":    {busy.Lease(1), rpcerr.ResourceExhausted, nil},
			"too large":    {(&wire.Lease{Node: "gone", Size: 1 << 40}).Value(), rpcerr.ResourceExhausted, nil},
		} {
			_, err := load(t, env, row.input)
			testkit.WantError(t, "call", err, row.code, rpcerr.ExecutedNo)
			if lost := rpcerr.From(err).Details[rpcerr.DetailLostResult]; lost != row.lost {
				t.Errorf("%s: the lost result is %v, want %v", name, lost, row.lost)
			}
		}
	})
}

func TestFetchAsksForwarderIfHolderIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := enginetest.NewEnv(t)
		enginetest.Connect(t, env, "forwarder", enginetest.Returns("7"))
		v, found, err := leasesOf(env).Fetch(t.Context(), &wire.Fetch{Node: "holder"}, 1, "forwarder")
		if err != nil || !found || v.String() != "7" {
			t.Errorf("got %v, %v, %v; want 7", v, found, err)
		}
	})
}

func TestReleaseReachesCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := enginetest.NewEnv(t)
		holder := enginetest.Connect(t, env, "holder", nil)
		cache := enginetest.Connect(t, env, "cache", nil)
		lease := wire.LeaseOf(holder.Lease(1))
		env.Cluster.Leases.Renew(lease.Node, []wire.Token{lease.Token})
		leasesOf(env).Release(lease, "cache", "unknown")
		synctest.Wait()
		if !slices.Equal(holder.Notices(), []string{"renew", "release"}) || !slices.Equal(cache.Notices(), []string{"release"}) {
			t.Errorf("the holder got %q, and the cache %q", holder.Notices(), cache.Notices())
		}
	})
}

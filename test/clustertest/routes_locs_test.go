package clustertest_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg"
)

// routeLocsPrograms checks that a function and a server interceptor observe the locs that the caller requested,
// and none that a node added in order to route or authorize the call.
func routeLocsPrograms() []routeProgram {
	calls := []struct {
		name       string
		caller     routeCaller
		nodePrefer []string
		wantLocs   string
		wantShard  string
	}{
		{name: "plain", caller: routeCall(), wantLocs: "[]"},
		{name: "At", caller: routeCall().with(mpreg.At("eu")), wantLocs: "[eu]"},
		{name: "At and Key", caller: routeCall().with(mpreg.At("eu"), mpreg.Key(1)), wantLocs: "[eu]"},
		{name: "Prefer", caller: routeCall().with(mpreg.Prefer("gpu")), wantLocs: "[gpu]"},
		{name: "AtEach", caller: routeFanOut("eu"), wantLocs: "[eu]", wantShard: "eu"},
		{name: "Config.Prefer", caller: routeCall(), nodePrefer: []string{"gpu"}, wantLocs: "[]"},
	}
	allowAll := mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil })
	entries := []struct {
		name    string
		options []mpreg.ServerOption
	}{
		{name: "no authorizer"},
		{name: "entry authorizer", options: []mpreg.ServerOption{allowAll}},
	}

	describeInfo := routeInfo(func(info mpreg.Info) any {
		return fmt.Sprintf("locs=%v shard=%s command=%s function=%s pinned=%t",
			info.Locs, info.Shard, info.Command, info.Function, info.Pinned)
	})

	// The interceptor passes the locs that it observes to the function, which returns them.
	type locsKey struct{}
	interceptor := mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			ctx = context.WithValue(ctx, locsKey{}, fmt.Sprint(inv.Locs))
			return next(ctx, inv)
		}
	})
	interceptedLocs := func(ctx context.Context) any { return ctx.Value(locsKey{}) }

	var programs []routeProgram
	for _, entry := range entries {
		for _, call := range calls {
			name := entry.name + "/" + call.name
			wantCommand := "f"
			if call.wantShard != "" {
				wantCommand = "f[" + call.wantShard + "]"
			}
			wantInfo := fmt.Sprintf("locs=%s shard=%s command=%s function=f pinned=false",
				call.wantLocs, call.wantShard, wantCommand)
			programs = append(programs, routeProgram{
				name:        name + "/Info",
				function:    describeInfo,
				caller:      call.caller,
				want:        strconv.Quote(wantInfo),
				nodeOptions: entry.options,
				nodePrefer:  call.nodePrefer,
			}, routeProgram{
				name:        name + "/Invocation",
				function:    interceptedLocs,
				caller:      call.caller,
				want:        strconv.Quote(call.wantLocs),
				nodeOptions: append([]mpreg.ServerOption{interceptor}, entry.options...),
				nodePrefer:  call.nodePrefer,
			})
		}
	}
	return programs
}

// routeFanOut returns a caller that calls a single shard with AtEach, and describes the shard's result.
func routeFanOut(shard string) routeCaller {
	return func(ctx context.Context, c *mpreg.Client) string {
		request := mpreg.NewRequest()
		command := request.Add("f").AtEach(shard).Named("f")
		response, err := c.Do(ctx, request)
		if err != nil {
			return routeStatus(err)
		}
		results, err := mpreg.Get[[]string](response, command)
		return routeResult(strings.Join(results, "; "), err)
	}
}

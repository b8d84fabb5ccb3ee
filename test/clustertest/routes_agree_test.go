package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A routeSet is a set of the routes by which a call reaches its function. The function always runs on node 0.
// The call enters the cluster there, or, on a route with a hop, at node 1.
type routeSet uint8

const (
	viaOwn routeSet = 1 << iota // Server.Client
	viaOwnHop
	viaSocket // a client with a connection
	viaSocketHop
	viaNested // FromContext, in a function that a connected client has called
	viaNestedHop
	viaClientFor // Server.ClientFor
	viaClientForHop

	viaSameProcess = viaOwn | viaNested | viaClientFor
	viaHop         = viaOwnHop | viaSocketHop | viaNestedHop | viaClientForHop
	viaConnection  = viaSocket | viaHop
)

var callRoutes = []struct {
	name  string
	route routeSet
}{
	{"own", viaOwn},
	{"own-hop", viaOwnHop},
	{"socket", viaSocket},
	{"socket-hop", viaSocketHop},
	{"nested", viaNested},
	{"nested-hop", viaNestedHop},
	{"ClientFor", viaClientFor},
	{"ClientFor-hop", viaClientForHop},
}

const (
	routeMessageLimit = 1 << 20
	routeNodeToken    = "node-token"
	routeCallerToken  = "caller-token"
)

// A routeProgram is a function and its caller.
type routeProgram struct {
	name     string
	function any // The function is registered as "f", with the locs eu and gpu.
	caller   routeCaller

	// want is what caller returns on every route. It is empty for a program in allowedRouteDifferences.
	want string

	nodeOptions []mpreg.ServerOption
	nodePrefer  []string
}

// A routeCaller calls the function "f" and describes what it observed.
type routeCaller func(context.Context, *mpreg.Client) string

// TestRoutesAgree checks that a program behaves the same wherever its function runs, except as listed in
// allowedRouteDifferences.
func TestRoutesAgree(t *testing.T) {
	testkit.Large(t)
	mpreg.RegisterError(2701, errRouteRegistered)
	mpreg.RegisterError(2702, (*routeStockError)(nil))

	unused := maps.Clone(allowedRouteDifferences)
	for _, group := range []struct {
		name     string
		programs func() []routeProgram
	}{
		{"values", routeValuePrograms},
		{"sizes", routeSizePrograms},
		{"aliasing", routeAliasingPrograms},
		{"errors", routeErrorPrograms},
		{"contexts", routeContextPrograms},
		{"metadata", routeMetadataPrograms},
		{"authorizer", routeAuthorizerPrograms},
		{"locs", routeLocsPrograms},
		{"streams", routeStreamPrograms},
		{"admission", routeAdmissionPrograms},
	} {
		for i, program := range group.programs() {
			delete(unused, program.name)
			t.Run(group.name+"/"+program.name, func(t *testing.T) {
				checkEveryRoute(t, func() routeProgram { return group.programs()[i] })
			})
		}
	}
	for name := range unused {
		t.Errorf("allowedRouteDifferences lists %q, which is not a program", name)
	}
}

// checkEveryRoute runs a program once per route. Each run calls newProgram in its own bubble, so that no two
// runs share variables or channels.
func checkEveryRoute(t *testing.T, newProgram func() routeProgram) {
	for _, row := range callRoutes {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				program := newProgram()
				want := program.wantOn(t, row.route)
				got := program.runOn(t, row.route)
				if !slices.Contains(strings.Split(want, orOutcome), got) {
					t.Errorf("the caller observed %#q, want %#q", got, want)
				}
			})
		})
	}
}

// wantOn returns what the program's caller must observe on route.
func (p routeProgram) wantOn(t *testing.T, route routeSet) string {
	t.Helper()
	var wants []string
	if p.want != "" {
		wants = append(wants, p.want)
	}
	for routes, want := range allowedRouteDifferences[p.name] {
		if routes&route != 0 {
			wants = append(wants, want)
		}
	}
	if len(wants) != 1 {
		t.Fatalf("the route has the expected values %q, want exactly one", wants)
	}
	return wants[0]
}

// runOn runs the program in a new cluster, and returns what its caller observed on route.
func (p routeProgram) runOn(t *testing.T, route routeSet) string {
	t.Helper()
	entryIndex := 0
	if route&viaHop != 0 {
		entryIndex = 1
	}
	entry := p.startCluster(t, entryIndex).Node(entryIndex)
	ctx := t.Context()

	switch route {
	case viaOwn, viaOwnHop:
		return p.caller(ctx, entry.Server().Client())
	case viaSocket, viaSocketHop:
		return p.caller(ctx, entry.Client(mpreg.WithToken(routeCallerToken)))
	case viaNested, viaNestedHop:
		client := entry.Client(mpreg.WithToken(routeCallerToken))
		observed, err := mpreg.Call[string](ctx, client, "outer")
		testkit.Must(t, err)
		return observed
	case viaClientFor, viaClientForHop:
		request := httptest.NewRequest(http.MethodPost, "http://localhost/", http.NoBody)
		request.Header.Set("Authorization", "Bearer "+routeCallerToken)
		client, err := entry.Server().ClientFor(request)
		testkit.Must(t, err)
		return p.caller(ctx, client)
	default:
		t.Fatalf("got the routes %08b, want a single route", route)
		return ""
	}
}

// startCluster starts two nodes. Node 0 provides the program's function, and the entry node provides "outer",
// which runs the program's caller.
func (p routeProgram) startCluster(t *testing.T, entryIndex int) *mpregtest.Cluster {
	t.Helper()
	node := mpreg.Identity{Name: "nodes", Node: true}
	caller := mpreg.Identity{Name: "billing", Worker: true, Claims: map[string]string{"team": "finance"}}
	options := []mpreg.ServerOption{
		mpreg.WithLogger(slog.New(slog.DiscardHandler)),
		mpreg.WithToken(routeNodeToken),
		mpreg.WithAuthenticator(mpreg.AnyOf(
			mpreg.TokenHolder(node, routeNodeToken),
			mpreg.TokenHolder(caller, routeCallerToken),
		)),
	}
	return mpregtest.NewCluster(t, 2,
		mpregtest.Latency(time.Millisecond),
		mpregtest.Config(func(_ int, cfg *mpreg.Config) {
			cfg.MaxMessageBytes = routeMessageLimit
			cfg.Prefer = p.nodePrefer
		}),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return slices.Concat(options, p.nodeOptions)
		}),
		mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == entryIndex {
				s.MustRegister("outer", func(ctx context.Context) string {
					return p.caller(ctx, mpreg.FromContext(ctx))
				})
			}
			if i == 0 {
				return s.Register("f", p.function, "eu", "gpu")
			}
			return nil
		}),
	)
}

// routeCall returns a caller that makes one call with args, and describes its result.
func routeCall(args ...any) routeCaller {
	return func(ctx context.Context, c *mpreg.Client) string {
		return routeResult(mpreg.Call[any](ctx, c, "f", args...))
	}
}

// with returns a caller that applies options to its calls.
func (caller routeCaller) with(options ...mpreg.CallOption) routeCaller {
	return func(ctx context.Context, c *mpreg.Client) string {
		return caller(ctx, c.With(options...))
	}
}

// routeResult describes the error of a call if it failed, and otherwise its result in Go syntax.
func routeResult(result any, err error) string {
	if err != nil {
		return routeStatus(err)
	}
	return fmt.Sprintf("%#v", result)
}

// routeStatus describes the error of a call as "code/executed", and success as "ok".
func routeStatus(err error) string {
	if err == nil {
		return "ok"
	}
	if callErr, ok := errors.AsType[*mpreg.Error](err); ok {
		return fmt.Sprintf("%s/%v", callErr.Code.String(), callErr.Executed)
	}
	return err.Error()
}

// routeReports carries observations that a function cannot return, because its call has ended.
type routeReports chan string

func (reports routeReports) next() string {
	select {
	case report := <-reports:
		return report
	case <-time.After(time.Minute):
		return "no report"
	}
}

// afterCall returns a caller that makes one call with args, and returns its status and the function's report.
func (reports routeReports) afterCall(args ...any) routeCaller {
	return func(ctx context.Context, c *mpreg.Client) string {
		_, err := c.Call(ctx, "f", args...)
		return routeStatus(err) + ", " + reports.next()
	}
}

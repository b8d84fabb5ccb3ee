package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// cacheByArguments is an interceptor that knows nothing of headers.
func cacheByArguments(next mpreg.Invoker) mpreg.Invoker {
	var results sync.Map
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		key := fmt.Sprint(inv.Function, inv.Node, inv.Args)
		if v, ok := results.Load(key); ok {
			return v.(mpreg.Value), nil
		}
		v, err := next(ctx, inv)
		if err == nil {
			results.Store(key, v)
		}
		return v, err
	}
}

func TestListingsBehindACache(t *testing.T) {
	for name, test := range map[string]struct {
		server    []mpreg.ServerOption
		client    []mpreg.ClientOption
		inProcess bool
	}{
		"a node":               {server: []mpreg.ServerOption{mpreg.WithInterceptors(cacheByArguments)}},
		"an in-process client": {server: []mpreg.ServerOption{mpreg.Intercept(cacheByArguments)}, inProcess: true},
		"a client":             {client: []mpreg.ClientOption{mpreg.WithInterceptors(cacheByArguments)}},
		"a client and a node": {
			server: []mpreg.ServerOption{mpreg.WithInterceptors(cacheByArguments)},
			client: []mpreg.ClientOption{mpreg.WithInterceptors(cacheByArguments), mpreg.Intercept(cacheByArguments)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				names := []string{"users.get", "orders.get", "stock.get"}
				node := mpregtest.NewCluster(t, len(names),
					mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return test.server }),
					mpregtest.Setup(func(i int, s *mpreg.Server) error { return s.Register(names[i], func() int { return i }) }),
				).Node(0)
				client := node.Client(test.client...)
				if test.inProcess {
					client = node.Server().Client()
				}
				for _, name := range names {
					testkit.Must(t, mpreg.Def[func(context.Context) (int, error)](name).Check(t.Context(), client))
				}
				wantListings(t, client.With(mpreg.Header("mpreg.call.prefix", "orders.")), 2, 1)
				wantListings(t, client.With(mpreg.Header("mpreg.call.prefix", "billing.")), 1, 0)
				wantListings(t, client.With(mpreg.Header("mpreg.call.catalogs", "*")), 3, 0)
				wantListings(t, client, 3, 3)
			})
		})
	}
}

// wantListings checks the numbers of members and of their functions in mpreg.peers. Unless the members are listed without their
// functions, mpreg.functions must agree.
func wantListings(t *testing.T, client *mpreg.Client, wantMembers, wantFunctions int) {
	t.Helper()
	members, err := mpreg.Call[[]mpreg.Member](t.Context(), client, "mpreg.peers")
	testkit.Must(t, err)
	offered := 0
	for _, m := range members {
		offered += len(m.Functions)
	}
	if len(members) != wantMembers || offered != wantFunctions {
		t.Errorf("got %d members with %d functions, want %d with %d", len(members), offered, wantMembers, wantFunctions)
	}
	functions, err := mpreg.Call[[]mpreg.FunctionInfo](t.Context(), client, "mpreg.functions")
	testkit.Must(t, err)
	if offered > 0 && len(functions) != wantFunctions {
		t.Errorf("got %d functions, want %d", len(functions), wantFunctions)
	}
}

func TestOnlyListingsGetAnotherArgument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []int
		count := mpreg.Intercept(func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				got = append(got, len(inv.Args))
				return next(ctx, inv)
			}
		})
		client := mpregtest.NewCluster(t, 1).Client().With(count)
		narrow := client.With(mpreg.Header("mpreg.call.prefix", "a"))
		const lookalike = "mpreg.headers?a=b"
		echoed, err := mpreg.Call[string](t.Context(), narrow, "echo", lookalike)
		if err != nil || echoed != lookalike {
			t.Errorf("got %v, %v, want the argument of echo", echoed, err)
		}
		for _, c := range []*mpreg.Client{client, narrow} {
			_, err := c.Call(t.Context(), "mpreg.functions")
			testkit.Must(t, err)
		}
		if fmt.Sprint(got) != "[1 0 1]" {
			t.Errorf("echo, a whole listing and a narrow one had %v arguments, want [1 0 1]", got)
		}
	})
}

func TestInterceptorSendsAListingThroughAnotherClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("price", func() int { return 1 })
		backup := node.Client()
		client := node.Client(mpreg.Intercept(func(mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				var args []any
				for _, arg := range inv.Args {
					args = append(args, arg)
				}
				return backup.Call(ctx, inv.Function, args...)
			}
		}))
		testkit.Must(t, mpreg.Def[func(context.Context) (int, error)]("price").Check(t.Context(), client))
	})
}

func TestInterceptorsSeeEveryHeaderThatSelectsAResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen string
		client := mpregtest.NewCluster(t, 1).Client(mpreg.Intercept(func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				seen = fmt.Sprint(inv.Args)
				return next(ctx, inv)
			}
		}))
		for _, test := range []struct{ function, header string }{
			{"mpreg.peers", "mpreg.call.prefix"},
			{"mpreg.peers", "mpreg.call.catalogs"},
			{"mpreg.functions", "mpreg.call.prefix"},
			{"mpreg.activity", "mpreg.call.idle"},
		} {
			_, err := client.With(mpreg.Header(test.header, "x")).Call(t.Context(), test.function)
			if err != nil || !strings.Contains(seen, test.header) {
				t.Errorf("%s: got the arguments %s and error %v, want the header %s among them", test.function, seen, err, test.header)
			}
		}
	})
}

func signatureOf(inv *mpreg.Invocation) string { return fmt.Sprint(inv.Function, len(inv.Args)) }

func signArguments(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		if inv.Headers == nil {
			inv.Headers = make(map[string]string)
		}
		inv.Headers["signature"] = signatureOf(inv)
		return next(ctx, inv)
	}
}

func verifyArguments(_ context.Context, inv *mpreg.Invocation) error {
	if inv.Headers["signature"] != signatureOf(inv) {
		return errors.New("bad signature")
	}
	return nil
}

func TestSignedListingsAreNotRefused(t *testing.T) {
	const price mpreg.Def[func(context.Context) error] = "price"
	sign, verify := mpreg.Intercept(signArguments), mpreg.WithAuthorizer(verifyArguments)
	for name, test := range map[string]struct {
		server []mpreg.ServerOption
		client func(*mpregtest.Node) *mpreg.Client
	}{
		"client":       {nil, func(n *mpregtest.Node) *mpreg.Client { return n.Client(sign) }},
		"interceptors": {nil, func(n *mpregtest.Node) *mpreg.Client { return n.Client(mpreg.WithInterceptors(signArguments)) }},
		"view":         {nil, func(n *mpregtest.Node) *mpreg.Client { return n.Server().Client().With(sign) }},
		"node":         {[]mpreg.ServerOption{sign}, func(n *mpregtest.Node) *mpreg.Client { return n.Server().Client() }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				options := mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return append(test.server, verify) })
				node := mpregtest.NewCluster(t, 1, options).Node(0)
				testkit.Must(t, price.Register(node.Server(), func(context.Context) error { return nil }, []string{"eu"}))
				client := test.client(node)
				testkit.Must(t, price.Check(t.Context(), client))
				for _, err := range client.With(mpreg.At("eu")).CallAll(t.Context(), "price") {
					testkit.Must(t, err)
				}
				if refused := node.Server().Status().Refused; len(refused) > 0 {
					t.Errorf("the node has refused %v", refused)
				}
			})
		})
	}
}

// TestCheckAsksForOneFunctionIfNothingVerifiesIt matters in large clusters, where each failed call of a stub makes a listing.
func TestCheckAsksForOneFunctionIfNothingVerifiesIt(t *testing.T) {
	const price mpreg.Def[func(context.Context) error] = "price"
	synctest.Test(t, func(t *testing.T) {
		var prefix string
		observe := mpreg.Intercept(func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				prefix += inv.Headers["mpreg.call.prefix"]
				return next(ctx, inv)
			}
		})
		s := mpregtest.NewCluster(t, 1).Node(0).Server()
		testkit.Must(t, price.Register(s, func(context.Context) error { return nil }, nil))
		testkit.Must(t, price.Check(t.Context(), s.Client().With(observe)))
		if prefix != "price" {
			t.Errorf("the listing has the prefix %q, want price", prefix)
		}
	})
}

func TestListingsBehindInterceptorsThatCheckArguments(t *testing.T) {
	takesNoArguments := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if len(inv.Args) > 0 {
				return mpreg.Value{}, errors.New("unexpected argument")
			}
			return next(ctx, inv)
		}
	}
	toCBOR := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			for i, arg := range inv.Args {
				inv.Args[i], _ = arg.In(codec.CBOR{})
			}
			return next(ctx, inv)
		}
	}
	for name, test := range map[string]struct {
		server mpreg.ServerOption
		client []mpreg.ClientOption
		listed int // of the two functions
	}{
		"signed":    {mpreg.WithAuthorizer(verifyArguments), []mpreg.ClientOption{mpreg.Intercept(signArguments)}, 2},
		"rejected":  {mpreg.WithInterceptors(cacheByArguments, takesNoArguments), nil, 2},
		"converted": {mpreg.WithInterceptors(toCBOR), []mpreg.ClientOption{mpreg.Intercept(toCBOR)}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{test.server} })).Node(0)
				node.Server().MustRegister("price", func() {})
				node.Server().MustRegister("stock", func() {})
				client := node.Client(test.client...)
				wantListings(t, client.With(mpreg.Header("mpreg.call.prefix", "price")), 1, test.listed)
				wantListings(t, client, 1, 2)
			})
		})
	}
}

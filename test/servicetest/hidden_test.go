package servicetest

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func tokenOf(name string) string { return name + "-0123456789abcdefghijklmnopqrstuv" }

// withUsers makes each node demand a token.
var withUsers = onEachNode(mpreg.WithToken(tokenOf("node")), mpreg.WithAuthenticator(mpreg.AnyOf(
	mpreg.TokenHolder(mpreg.Identity{Name: "node", Node: true}, tokenOf("node")),
	mpreg.TokenHolder(mpreg.Identity{Name: "worker", Worker: true}, tokenOf("worker")),
	mpreg.TokenHolder(mpreg.Identity{Name: "ada"}, tokenOf("ada")),
	mpreg.TokenHolder(mpreg.Identity{Name: "bob"}, tokenOf("bob")),
)))

func httpRequest(t *testing.T, user, function, body string) *http.Request {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/call/"+function, strings.NewReader(body))
	if user != "" {
		r.Header.Set("Authorization", "Bearer "+tokenOf(user))
	}
	return r
}

func post(t *testing.T, s *mpreg.Server, user, function, body string) (status int, response string) {
	w := httptest.NewRecorder()
	s.HTTP().ServeHTTP(w, httpRequest(t, user, function, body))
	return w.Code, strings.TrimSpace(w.Body.String())
}

func clientFor(t *testing.T, s *mpreg.Server, user string) *mpreg.Client {
	t.Helper()
	client, err := s.ClientFor(httpRequest(t, user, "", ""))
	testkit.Must(t, err)
	return client
}

func dial(t *testing.T, c *mpregtest.Cluster, n *mpregtest.Node, user string) *testkit.Socket {
	t.Helper()
	dialer := websocket.Dialer{NetDialContext: c.Dial}
	ws, response, err := dialer.DialContext(t.Context(), n.URL(), httpRequest(t, user, "", "").Header)
	testkit.Must(t, err)
	_ = response.Body.Close()
	t.Cleanup(func() { _ = ws.Close() })
	return &testkit.Socket{T: t, Conn: ws}
}

// A use sends or gets a hidden field, and reports whether that has arrived.
type use func(context.Context, *mpreg.Client) (bool, error)

func inGraph[T any](build func(*request) *command, arrived func(T) bool) use {
	return func(ctx context.Context, c *mpreg.Client) (bool, error) {
		r := mpreg.NewRequest()
		last := build(r)
		response, err := c.Do(ctx, r)
		if err != nil {
			return false, err
		}
		got, err := mpreg.Get[T](response, last)
		return err == nil && arrived(got), err
	}
}

func isFullPrice(q Quote) bool { return q.Cents == 1111 }

var typedUses = map[string]use{
	"result": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		p, err := ParcelsClient{}.Get(mpreg.NewContext(ctx, c), 1)
		return p.Secret != "", err
	},
	"argument": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		q, err := RatesClient{}.Quote(mpreg.NewContext(ctx, c), parcel(1))
		return q != nil && isFullPrice(*q), err
	},
	"change": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		m := new(Member)
		err := LibraryClient{}.Join(mpreg.NewContext(ctx, c), m)
		return m.PasswordHash != "", err
	},
	"stream": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		items, err := collect(ParcelsClient{}.Watch(mpreg.NewContext(ctx, c)))
		return len(items) > 0 && items[0].Secret != "", err
	},
	"input stream": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		n, err := LibraryClient{}.Count(mpreg.NewContext(ctx, c), membersOf(nil, Member{PasswordHash: hash}))
		return n == 1, err
	},
	"Bind": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		p, err := ParcelsGet.Bind(c)(ctx, 1)
		return p.Secret != "", err
	},
	"graph": inGraph(func(r *request) *command { return RatesQuote.Add(r, parcel(1)) }, isFullPrice),
	"chain": inGraph(func(r *request) *command {
		return RatesQuote.Add(r, ParcelsGet.Add(r, 1).At("shard=0")).At("shard=0")
	}, isFullPrice),
	"chain after a plain function": inGraph(func(r *request) *command {
		return ParcelsGet.Add(r, plainDouble.Add(r, 1)).At("shard=0")
	}, func(p Parcel) bool { return p.Secret != "" }),
	"fan-out": inGraph(func(r *request) *command { return ParcelsGet.Add(r, 1).AtEach("shard=*").RequireShards(1) },
		func(list []Parcel) bool { return list[0].Secret != "" }),
	"Each": inGraph(quotes, func(list []Quote) bool { return isFullPrice(list[0]) }),
}

var usesByName = map[string]use{
	"Call": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		p, err := mpreg.Call[Parcel](ctx, c, "parcels.Get", 1)
		return p.Secret != "", err
	},
	"Call with an argument": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		q, err := mpreg.Call[Quote](ctx, c, "rates.Quote", parcel(1))
		return isFullPrice(q), err
	},
	"Stream": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		items, err := collect(mpreg.Stream[Parcel](ctx, c, "parcels.Watch"))
		return len(items) > 0 && items[0].Secret != "", err
	},
	"CallAll": func(ctx context.Context, c *mpreg.Client) (bool, error) {
		replies, err := collect(mpreg.CallAll[Parcel](ctx, c, "parcels.Get", 1))
		return len(replies) > 0 && replies[0].Value.Secret != "", err
	},
	"Add": inGraph(func(r *request) *command { return r.Add("echo", r.Add("parcels.Get", 1).Field("Secret")) },
		func(secret string) bool { return secret != "" }),
}

// parsedUse stands for a gateway that passes on what a user has written.
var parsedUse = map[string]use{"ParseRequest": func(ctx context.Context, c *mpreg.Client) (bool, error) {
	r, err := mpreg.ParseRequest([]byte(testkit.Request(getParcel)))
	if err != nil {
		return false, err
	}
	response, err := c.Do(ctx, r)
	if err != nil {
		return false, err
	}
	var got struct{ Secret string }
	err = response.Results["p"].Decode(&got)
	return got.Secret != "", err
}}

const getParcel = `{"name":"p","fun":"parcels.Get","args":[1]}`

func wantUses(t *testing.T, who string, c *mpreg.Client, served bool, lists ...map[string]use) {
	t.Helper()
	for _, uses := range lists {
		for name, use := range uses {
			arrived, err := use(t.Context(), c)
			if arrived != served || served && err != nil {
				t.Errorf("%s, %s: got %v, %v; want %v", who, name, arrived, err, served)
			} else if !served {
				testkit.WantError(t, who+", "+name, err, mpreg.PermissionDenied, nil)
				wantText(t, err, "fields that JSON hides")
			}
		}
	}
}

// wantOutsiders checks the callers that have no generated code.
func wantOutsiders(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node, user string, served bool) {
	t.Helper()
	socket := dial(t, c, entry, user)
	socket.Send(testkit.Request(getParcel))
	_, result := post(t, entry.Server(), user, "parcels.Get", "1")
	_, quote := post(t, entry.Server(), user, "rates.Quote", `[{"Secret": "abc"}]`)
	for _, pair := range [][2]string{{socket.Next(), `"Secret":"s"`}, {result, `"Secret":"s"`}, {quote, `{"cents":30}`}} {
		if got := pair[0]; strings.Contains(got, pair[1]) != served || strings.Contains(got, "fields that JSON hides") == served {
			t.Errorf("%q: got %s, want to be served: %v", user, got, served)
		}
	}
}

// atEachEntry runs a test with callers at the provider, and at a node that relays. grant applies to each method.
func atEachEntry(t *testing.T, grant []mpreg.FuncOption, test func(*testing.T, *mpregtest.Cluster, *mpregtest.Node), opts ...mpregtest.Option) {
	t.Helper()
	for entry, name := range []string{"direct", "relayed"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 2, opts...)
				s := c.Node(0).Server()
				testkit.Must(t, errors.Join(
					ParcelsRegistrar{Options: grant}.Register(s, depot(0), "shard=0"), RatesRegistrar{Options: grant}.Register(s, depot(0), "shard=0"),
					LibraryRegistrar{Options: grant}.Register(s, library{}),
					plainDouble.Register(s, func(_ context.Context, n int) (int, error) { return 2 * n, nil }, nil)))
				c.WaitConverged()
				test(t, c, c.Node(entry))
			})
		})
	}
}

func TestHiddenFieldsWithAnAuthenticator(t *testing.T) {
	atEachEntry(t, nil, func(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node) {
		s, as := entry.Server(), func(user string) *mpreg.Client { return entry.Client(mpreg.WithToken(tokenOf(user))) }
		wantUses(t, "the node's own client", s.Client(), true, typedUses, usesByName)
		wantUses(t, "a node's token", as("node"), true, typedUses, usesByName)
		wantUses(t, "a user's token", as("ada"), false, typedUses, usesByName, parsedUse)
		wantUses(t, "a worker's token", as("worker"), false, typedUses, usesByName, parsedUse)
		wantUses(t, "ClientFor", clientFor(t, s, "ada"), true, typedUses)
		wantUses(t, "ClientFor", clientFor(t, s, "ada"), false, usesByName, parsedUse)
		wantUses(t, "a view of ClientFor", clientFor(t, s, "ada").With(mpreg.Intercept(passOn)), false, usesByName, parsedUse)
		wantUses(t, "the node's own client", s.Client(), false, parsedUse)
		wantOutsiders(t, c, entry, "ada", false)
		wantOutsiders(t, c, entry, "node", false)

		s.MustRegister("nested", func(ctx context.Context) {
			wantUses(t, "a nested call", mpreg.FromContext(ctx), true, typedUses, usesByName)
		})
		_, err := as("ada").Call(t.Context(), "nested")
		testkit.Must(t, err)

		_, counts := post(t, s, "ada", "parcels.Counts", "[]")
		wantEqual(t, "a method without hidden fields", counts, `{"a":1}`)
	}, withUsers)
}

func TestHiddenFieldsWithoutAnAuthenticator(t *testing.T) {
	atEachEntry(t, nil, func(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node) {
		wantUses(t, "a Go client", entry.Client(), true, typedUses, usesByName)
		wantUses(t, "a Go client", entry.Client(), false, parsedUse)
		wantUses(t, "ClientFor", clientFor(t, entry.Server(), ""), true, typedUses)
		wantUses(t, "ClientFor", clientFor(t, entry.Server(), ""), false, usesByName)
		wantOutsiders(t, c, entry, "", false)
	})
}

func TestGrantHiddenFields(t *testing.T) {
	atEachEntry(t, []mpreg.FuncOption{mpreg.GrantHiddenFields("ada")}, func(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node) {
		for user, served := range map[string]bool{"ada": true, "bob": false} {
			wantUses(t, user, entry.Client(mpreg.WithToken(tokenOf(user))), served, typedUses, usesByName, parsedUse)
			wantUses(t, "ClientFor "+user, clientFor(t, entry.Server(), user), served, usesByName, parsedUse)
			wantOutsiders(t, c, entry, user, served)
		}
	}, withUsers)
	for name, served := range map[string]bool{"*": true, "": false} {
		atEachEntry(t, []mpreg.FuncOption{mpreg.GrantHiddenFields(name)}, func(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node) {
			wantOutsiders(t, c, entry, "", served)
		})
	}
}

func TestAccessFileGrantsHiddenFieldsByExactName(t *testing.T) {
	var text []byte
	for user, rights := range map[string]string{
		"node": "node = true",
		"ada":  `call = ["echo", "double", "mpreg.*", "parcels.Get", "parcels.List", "parcels.Watch", "rates.Quote", "library.Join", "library.Count"]`,
		"bob":  `call = ["echo", "double", "mpreg.*", "parcels.*", "rates.*", "library.*", "parcels.Counts"]`,
		"eve":  `call = ["*"]`,
	} {
		text = fmt.Appendf(text, "[[caller]]\nname = %q\ntoken = \"sha256:%x\"\n%s\n", user, sha256.Sum256([]byte(tokenOf(user))), rights)
	}
	name := filepath.Join(t.TempDir(), "access.toml")
	testkit.Must(t, os.WriteFile(name, text, 0o600))
	withFile := mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		file, err := access.Open(name)
		testkit.Must(t, err)
		return append(file.Options(testkit.Quiet), mpreg.WithToken(tokenOf("node")))
	})
	atEachEntry(t, nil, func(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node) {
		for user, served := range map[string]bool{"ada": true, "bob": false, "eve": false} {
			wantUses(t, user, entry.Client(mpreg.WithToken(tokenOf(user))), served, typedUses, usesByName, parsedUse)
			wantUses(t, "ClientFor "+user, clientFor(t, entry.Server(), user), served, usesByName, parsedUse)
			wantOutsiders(t, c, entry, user, served)
		}
	}, withFile)
}

func TestJSONRequestCannotClaimTrust(t *testing.T) {
	atEachEntry(t, nil, func(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node) {
		socket := dial(t, c, entry, "ada")
		socket.Send(testkit.Request(`{"name":"p","fun":"parcels.Get","args":[1],"trusted":true,"method":"!id;result;"}`))
		if got := socket.Next(); strings.Contains(got, "Secret") || !strings.Contains(got, "error") {
			t.Errorf("got %s, want an error", got)
		}
	}, withUsers)
}

// The call that a worker serves comes from a node's own client, but the worker's own has no generated code.
func TestWorkersNestedCallGetsNoHiddenFields(t *testing.T) {
	atEachEntry(t, nil, func(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node) {
		worker := testkit.Worker{Socket: dial(t, c, entry, "worker")}
		worker.Register(`{"fun":"report"}`)
		var calling sync.WaitGroup
		defer calling.Wait()
		calling.Go(func() { calls(1, "", "report")(t, entry.Server().Client()) })
		call := worker.NextCall()
		worker.Send(`{"role":"rpc","u":"7","on_behalf_of":"` + call.U + `","cmds":[` + getParcel + `]}`)
		if got := worker.Next(); !strings.Contains(got, "fields that JSON hides") {
			t.Errorf("got %s, want a refusal", got)
		}
		worker.Respond(call, "1")
	}, withUsers)
}

func TestCacheDoesNotBypassTheCheck(t *testing.T) {
	var cached sync.Map
	cache := mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if v, ok := cached.Load(inv.Function); ok {
				return v.(mpreg.Value), nil
			}
			v, err := next(ctx, inv)
			if err == nil && inv.Function == string(ParcelsGet) {
				cached.Store(inv.Function, v)
			}
			return v, err
		}
	})
	atEachEntry(t, nil, func(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node) {
		cached.Clear()
		for _, id := range []int{1, 2} {
			p, err := ParcelsClient{}.Get(mpreg.NewContext(t.Context(), entry.Server().Client()), id)
			wantEqual(t, "the cached parcel", []any{p, err}, []any{parcel(1), nil})
		}
		wantUses(t, "a user", entry.Client(mpreg.WithToken(tokenOf("ada"))), false, typedUses, usesByName)
		wantOutsiders(t, c, entry, "ada", false)
	}, withUsers, onEachNode(cache))
}

// A plain function's result has its public JSON, whatever generated code knows about its type.
func TestPlainFunctionKeepsItsFieldsHidden(t *testing.T) {
	c := mpregtest.NewCluster(t, 1, mpregtest.Setup(registerDepot))
	s := c.Node(0).Server()
	s.MustRegister("lookup", func(ctx context.Context) (Parcel, error) { return ParcelsClient{}.Get(ctx, 1) })
	for _, function := range []string{"parcel", "lookup"} {
		_, got := post(t, s, "", function, "[]")
		wantEqual(t, function, got, `{"id":1,"grams":100,"stage":"shipped"}`)
	}
}

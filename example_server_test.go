package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A function that takes a context can look up its caller and the request's headers.
func ExampleInfoFromContext() {
	node, stop := startNode(map[string]any{
		"whoami": func(ctx context.Context) string {
			info := mpreg.InfoFromContext(ctx)
			return fmt.Sprintf("%s on %s, for %s", info.Function, info.Node, info.Headers["tenant"])
		},
	})
	defer stop()
	client := mpreg.NewClient(node.URL(), mpreg.Header("tenant", "acme"))
	defer client.Close()

	fmt.Println(client.Call(context.Background(), "whoami"))
	// Output: "whoami on node-1, for acme" <nil>
}

func ExampleParams() {
	server, stop := startNode(nil)
	defer stop()
	transfer := func(from, to string, cents int) string {
		return fmt.Sprintf("%d cents from %s to %s", cents, from, to)
	}
	err := server.Register("transfer", mpreg.Func(transfer, mpreg.Params("from", "to", "cents")))
	if err != nil {
		fmt.Println(err)
		return
	}

	ctx, client := context.Background(), server.Client()
	v, err := client.Call(ctx, "transfer", "alice", mpreg.Kwargs{"to": "bob", "cents": 500})
	fmt.Println(v, err)
	// Output: "500 cents from alice to bob" <nil>
}

// A function can call other functions on behalf of its own caller: headers, identity, trace and
// deadline propagate.
func ExampleFromContext() {
	node, stop := startNode(map[string]any{
		"tenant": func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Headers["tenant"] },
		"welcome": func(ctx context.Context) (string, error) {
			tenant, err := mpreg.Call[string](ctx, mpreg.FromContext(ctx), "tenant")
			return "Welcome, " + tenant, err
		},
	})
	defer stop()
	client := mpreg.NewClient(node.URL(), mpreg.Header("tenant", "acme"))
	defer client.Close()

	fmt.Println(client.Call(context.Background(), "welcome"))
	// Output: "Welcome, acme" <nil>
}

// A function can accept and return encoded values. This one preserves every byte and digit of
// them, and decodes only the field that it needs.
func ExampleValue() {
	node, stop := startNode(map[string]any{
		"newer": func(a, b mpreg.Value) (mpreg.Value, error) {
			var first, second struct {
				Version int `json:"version"`
			}
			if err := a.Decode(&first); err != nil {
				return mpreg.Value{}, err
			}
			if err := b.Decode(&second); err != nil {
				return mpreg.Value{}, err
			}
			if first.Version > second.Version {
				return a, nil
			}
			return b, nil
		},
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	fmt.Println(client.Call(context.Background(), "newer",
		map[string]any{"version": 1, "who": "Ada"},
		map[string]any{"version": 2, "id": uint64(18446744073709551615), "weight": 1.0}))
	// Output: {"id":18446744073709551615,"version":2,"weight":1.0} <nil>
}

// Func adds options to a function, such as documentation and a concurrency limit.
func ExampleFunc() {
	node, stop := startNode(map[string]any{
		"add": mpreg.Func(func(a, b int) int { return a + b },
			mpreg.Doc("The sum of two numbers."), mpreg.Idempotent(), mpreg.MaxConcurrent(8)),
	})
	defer stop()

	for _, d := range node.Describe("add") {
		fmt.Println(d.Name, d.Signature, d.Idempotent, d.Doc)
	}
	// Output: add (int, int) int true The sum of two numbers.
}

// A function that returns an iter.Seq2 is a stream. Items reach the caller as they are
// produced, and the function stops when the caller breaks out of the loop. A non-streaming call
// receives all items as a list.
func ExampleFunc_stream() {
	node, stop := startNode(map[string]any{
		"countdown": func(ctx context.Context, from int) iter.Seq2[string, error] {
			return func(yield func(string, error) bool) {
				for i := range from {
					if !yield(fmt.Sprintf("%d …", from-i), ctx.Err()) {
						return
					}
				}
				yield("", errors.New("no engine"))
			}
		},
		"squares": func(n int) iter.Seq2[int, error] {
			return func(yield func(int, error) bool) {
				for i := range n {
					if !yield(i*i, nil) {
						return
					}
				}
			}
		},
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()
	ctx := context.Background()

	for text, err := range mpreg.Stream[string](ctx, client, "countdown", 3) {
		if err != nil {
			fmt.Println("it failed:", err)
			break
		}
		fmt.Println(text)
	}
	fmt.Println(client.Call(ctx, "squares", 5))
	// Output:
	// 3 …
	// 2 …
	// 1 …
	// it failed: mpreg: failed: no engine (function "countdown", node "node-1", executed)
	// [0,1,4,9,16] <nil>
}

// MaxConcurrent limits the concurrent calls of a function. Excess calls are queued, or rejected
// so that another node can run them.
func ExampleMaxConcurrent() {
	printing, done := make(chan bool), make(chan bool)
	node, stop := startNode(map[string]any{
		"print": mpreg.Func(func(page int) string {
			printing <- true
			<-done
			return fmt.Sprint("printed page ", page)
		}, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1)), // one printer, and no queue
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()
	ctx := context.Background()

	first := make(chan string)
	go func() {
		text, err := mpreg.Call[string](ctx, client, "print", 1)
		first <- fmt.Sprint(text, " ", err)
	}()
	<-printing
	_, err := client.Call(ctx, "print", 2)
	var e *mpreg.Error
	fmt.Println(errors.As(err, &e), e.Code.String(), e.Details["limit"], e.Executed)
	done <- true
	fmt.Println(<-first)
	// Output:
	// true resource_exhausted max_concurrent no
	// printed page 1 <nil>
}

// A mounted node serves its health checks and its HTTP API below the path of its URL.
func ExampleServer_HTTP() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	server, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithMount("wss://api.example.com/mpreg"))
	if err != nil {
		panic(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/mpreg", server.HTTP())
	mux.Handle("/mpreg/", server.HTTP())
	web := httptest.NewServer(mux)
	defer web.Close()

	go server.Serve(ctx)
	if err := server.Ready(ctx); err != nil {
		panic(err)
	}
	for _, path := range []string{"/mpreg/readyz", "/mpreg/healthz"} {
		response, err := http.Get(web.URL + path)
		if err != nil {
			panic(err)
		}
		text, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		fmt.Printf("%s: %d %s", path, response.StatusCode, text)
	}
	// Output:
	// /mpreg/readyz: 200 ok
	// /mpreg/healthz: 200 ok
}

// The worker processes start when the node starts serving.
func ExampleServer_Supervise() {
	server, failure := mpreg.NewServer(mpreg.Config{})
	if failure != nil {
		fmt.Println(failure)
		return
	}
	err := server.Supervise(2, func() *exec.Cmd { return exec.Command("python3", "model.py") }, "gpu")
	fmt.Println(err)
	// Output: <nil>
}

// Two nodes form a cluster when one has the other's URL as a peer. A client can send a request
// to either, and each command runs on the node that has its data.
func Example_cluster() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	node := func(name, dataset string, rows []int, peers ...string) (*mpreg.Server, <-chan error) {
		s, err := mpreg.NewServer(mpreg.Config{Name: name, Peers: peers}, mpreg.WithLogger(testkit.Quiet))
		if err != nil {
			log.Fatal(err)
		}
		if err := s.Register("rows", func() []int { return rows }, dataset); err != nil {
			log.Fatal(err)
		}
		served := make(chan error, 1)
		go func() { served <- s.Serve(ctx) }()
		if err := s.Ready(ctx); err != nil {
			log.Fatal(err)
		}
		return s, served
	}
	a, servedA := node("a", "2024", []int{1, 2, 3})
	b, servedB := node("b", "2025", []int{4, 5}, a.URL())
	if err := b.Register("sum", func(lists ...[]int) (sum int) {
		for _, list := range lists {
			for _, n := range list {
				sum += n
			}
		}
		return sum
	}); err != nil {
		log.Fatal(err)
	}

	client := mpreg.NewClient(a.URL()+","+b.URL(), mpreg.WaitForRoute()) // the nodes may not have discovered each other yet
	r := mpreg.NewRequest()
	sum := r.Add("sum", r.Add("rows").At("2024"), r.Add("rows").At("2025"))
	resp, err := client.Do(ctx, r)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(mpreg.Get[int](resp, sum))

	_ = client.Close()
	stop()
	fmt.Println(<-servedA, <-servedB)
	// Output:
	// 15 <nil>
	// <nil> <nil>
}

// During graceful shutdown, a node finishes the calls that it has accepted. A client that knows
// another node sends new calls there, so no call fails.
func Example_drain() {
	begun, finish := make(chan bool), make(chan bool)
	a, stopA := startPeer(mpreg.Config{Name: "a"}, map[string]any{
		"slow": func() string {
			begun <- true
			<-finish
			return "done"
		},
	})
	b, stopB := startPeer(mpreg.Config{Name: "b", Peers: []string{a.URL()}}, map[string]any{
		"where": func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Node },
	})
	defer stopB()
	client := mpreg.NewClient(a.URL()+","+b.URL(), mpreg.WaitForRoute()) // the nodes may not have discovered each other yet
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	slowly, stopped := make(chan string), make(chan bool)
	go func() { slowly <- fmt.Sprint(client.Call(ctx, "slow")) }()
	<-begun
	for event := range b.Watch(ctx) {
		if event.Kind == mpreg.MemberJoined {
			go func() {
				defer close(stopped)
				stopA()
			}()
		}
		if event.Kind == mpreg.MemberDeparted {
			break
		}
	}
	fmt.Println(client.Call(ctx, "where"))
	finish <- true
	fmt.Println(<-slowly)
	<-stopped
	// Output:
	// "b" <nil>
	// "done" <nil>
}

// A server interceptor wraps every command that the node executes. This one rejects callers
// without a member header.
func ExampleInterceptor() {
	members := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if inv.Headers["member"] == "" {
				return mpreg.Value{}, mpreg.Errorf(mpreg.PermissionDenied, "%s is for members", inv.Function)
			}
			return next(ctx, inv)
		}
	}
	node, stop := startNode(map[string]any{"upper": strings.ToUpper}, mpreg.WithInterceptors(members))
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()
	ctx := context.Background()

	_, err := client.Call(ctx, "upper", "hello")
	fmt.Println(err)
	fmt.Println(client.With(mpreg.Header("member", "yes")).Call(ctx, "upper", "hello"))
	// Output:
	// mpreg: permission_denied: upper is for members (function "upper", node "node-1", not executed)
	// "HELLO" <nil>
}

// A mounted node does not listen: it is one of the routes of an HTTP server. Stop the
// node before the HTTP server, because the HTTP server does not wait for websockets.
func ExampleWithMount() {
	mux := http.NewServeMux()
	mux.HandleFunc("/health", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "well") })
	web := httptest.NewServer(mux)
	defer web.Close()

	url := "ws" + strings.TrimPrefix(web.URL, "http") + "/mpreg"
	node, stop := startNode(map[string]any{"upper": strings.ToUpper}, mpreg.WithMount(url))
	defer stop()
	mux.Handle("/mpreg", node.HTTP()) // websocket clients do not follow a redirect to /mpreg/
	mux.Handle("/mpreg/", node.HTTP())

	client := mpreg.NewClient(node.URL())
	defer client.Close()
	fmt.Println(client.Call(context.Background(), "upper", "hello"))
	fmt.Println(node.URL() == url)
	// Output:
	// "HELLO" <nil>
	// true
}

// An authenticator decides which clients may connect, and an authorizer which functions
// they may call.
func ExampleWithAuthenticator() {
	tokens := map[string]string{"s3cret": "ada"}
	authenticate := func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		name, ok := tokens[c.Token]
		if !ok {
			return mpreg.Identity{}, errors.New("unknown token")
		}
		return mpreg.Identity{Name: name}, nil
	}
	authorize := func(ctx context.Context, inv *mpreg.Invocation) error {
		if name := mpreg.InfoFromContext(ctx).Identity.Name; inv.Function == "erase" && name != "root" {
			return fmt.Errorf("%s may not erase", name)
		}
		return nil
	}
	node, stop := startNode(map[string]any{"erase": func() {}},
		mpreg.WithAuthenticator(authenticate), mpreg.WithAuthorizer(authorize))
	defer stop()
	client := mpreg.NewClient(node.URL(), mpreg.WithToken("s3cret"))
	defer client.Close()
	ctx := context.Background()

	fmt.Println(client.Call(ctx, "echo", "hello"))
	_, err := client.Call(ctx, "erase")
	fmt.Println(err)
	// Output:
	// "hello" <nil>
	// mpreg: permission_denied: ada may not erase (function "erase", node "node-1", not executed)
}

// startNode runs a node with the given functions. stop drains the node and waits for it to
// stop. It keeps the examples short; [Example] shows how to run a node.
func startNode(functions map[string]any, opts ...mpreg.ServerOption) (node *mpreg.Server, stop func()) {
	return startPeer(mpreg.Config{Name: "node-1"}, functions, opts...)
}

// startPeer is like startNode, but takes a configuration.
func startPeer(cfg mpreg.Config, functions map[string]any, opts ...mpreg.ServerOption) (node *mpreg.Server, stop func()) {
	quiet := mpreg.WithLogger(slog.New(slog.DiscardHandler))
	node, err := mpreg.NewServer(cfg, append(opts, quiet)...)
	if err != nil {
		panic(err)
	}
	for name, fn := range functions {
		if err := node.Register(name, fn); err != nil {
			panic(err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx) }()
	if err := node.Ready(ctx); err != nil {
		panic(errors.Join(err, <-served))
	}
	return node, func() {
		cancel()
		if err := <-served; err != nil {
			panic(err)
		}
	}
}

// startTwo runs two nodes, a and b. Each registers under name the function that fn returns for
// it. startTwo returns once the nodes have discovered each other's functions.
func startTwo(name string, fn func(node string) any) (a, b *mpreg.Server, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	start := func(node string, peers ...string) (*mpreg.Server, <-chan error) {
		s, err := mpreg.NewServer(mpreg.Config{Name: node, Peers: peers, DrainTimeout: 10 * time.Millisecond}, mpreg.WithLogger(testkit.Quiet))
		if err != nil {
			panic(err)
		}
		if err := s.Register(name, fn(node)); err != nil {
			panic(err)
		}
		served := make(chan error, 1)
		go func() { served <- s.Serve(ctx) }()
		if err := s.Ready(ctx); err != nil {
			panic(err)
		}
		return s, served
	}
	a, servedA := start("a")
	b, servedB := start("b", a.URL())
	for range time.Tick(time.Millisecond) {
		members := a.Members()
		if len(members) == 2 && len(members[1].Functions) == 1 && len(b.Members()) == 2 {
			break
		}
	}
	return a, b, func() { cancel(); <-servedA; <-servedB }
}

func TestMain(m *testing.M) { testkit.Main(m) }

// A handler calls the function that its user names. The user may call only some.
func ExampleServer_ClientFor() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	server, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithMount("wss://api.example.com/mpreg"),
		mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "shop"}, "secret")),
		mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
			if strings.HasPrefix(inv.Function, "account.") {
				return errors.New("denied")
			}
			return nil
		}))
	if err != nil {
		panic(err)
	}
	caller := func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Name }
	server.MustRegister("order.list", caller)
	server.MustRegister("account.transfer", caller)

	server.Handle("POST /actions/{name}", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		client, err := server.ClientFor(r)
		if err != nil {
			http.Error(w, err.Error(), mpreg.HTTPStatus(err))
			return
		}
		result, err := client.Call(r.Context(), r.PathValue("name"))
		if err != nil {
			http.Error(w, "failed", mpreg.HTTPStatus(err))
			return
		}
		fmt.Fprintln(w, result)
	}))

	go server.Serve(ctx)
	if err := server.Ready(ctx); err != nil {
		panic(err)
	}
	for _, name := range []string{"order.list", "account.transfer"} {
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/actions/"+name, http.NoBody)
		r.Header.Set("Authorization", "Bearer secret")
		w := httptest.NewRecorder()
		server.HTTP().ServeHTTP(w, r)
		fmt.Print(name, ": ", w.Code, " ", w.Body)
	}
	// Output:
	// order.list: 200 "shop"
	// account.transfer: 403 failed
}

package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// Call decodes the result into the type of its type argument.
func ExampleCall() {
	node, stop := startNode(map[string]any{
		"words": strings.Fields,
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	words, err := mpreg.Call[[]string](context.Background(), client, "words", "one node, one client")
	fmt.Printf("%q %v\n", words, err)
	// Output: ["one" "node," "one" "client"] <nil>
}

// Client.Call returns the result still encoded, as a Value.
func ExampleClient_Call() {
	node, stop := startNode(map[string]any{
		"words": strings.Fields,
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	result, err := client.Call(context.Background(), "words", "one node, one client")
	fmt.Println(result, err)
	// Output: ["one","node,","one","client"] <nil>
}

// With returns a view that shares the client's connection and adds options to its calls.
func ExampleClient_With() {
	node, stop := startNode(map[string]any{
		"wait": func(ctx context.Context) error {
			<-ctx.Done() // the function's context has the caller's deadline
			return ctx.Err()
		},
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	hasty := client.With(mpreg.Timeout(20 * time.Millisecond))
	_, err := hasty.Call(context.Background(), "wait")
	fmt.Println(errors.Is(err, mpreg.DeadlineExceeded), errors.Is(err, context.DeadlineExceeded))
	// Output: true true
}

// A final struct parameter receives keyword arguments. Its field tags name and validate them.
// Callers may omit them.
func ExampleKwargs() {
	type options struct {
		Rate   float64 `json:"rate" validate:"gte=0,lte=1"`
		Epochs int     `json:"epochs"`
	}
	node, stop := startNode(map[string]any{
		"train": func(data string, o options) string {
			return fmt.Sprintf("%s: rate %v, %d epochs", data, o.Rate, o.Epochs)
		},
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()
	ctx := context.Background()

	fmt.Println(client.Call(ctx, "train", "digits", mpreg.Kwargs{"rate": 0.1, "epochs": 3}))
	fmt.Println(client.Call(ctx, "train", "digits"))
	_, err := client.Call(ctx, "train", "digits", mpreg.Kwargs{"rate": 7})
	fmt.Println(err)
	// Output:
	// "digits: rate 0.1, 3 epochs" <nil>
	// "digits: rate 0, 0 epochs" <nil>
	// mpreg: invalid_argument: invalid keyword arguments: rate fails rule "lte=1" (function "train", node "node-1", not executed)
}

// Locs label the data or devices that a function runs against. A call is routed to the
// registration that has all the requested locs and the fewest others.
func ExampleAt() {
	node, stop := startNode(nil)
	defer stop()
	model := func(name string) func() string {
		return func() string { return name }
	}
	err := errors.Join(
		node.Register("predict", model("small, on any machine")),
		node.Register("predict", model("large"), "gpu"),
		node.Register("predict", model("large, for faces"), "gpu", "faces"))
	if err != nil {
		fmt.Println(err)
		return
	}
	client := mpreg.NewClient(node.URL())
	defer client.Close()
	ctx := context.Background()

	fmt.Println(client.Call(ctx, "predict"))
	fmt.Println(client.With(mpreg.At("gpu")).Call(ctx, "predict"))
	fmt.Println(client.With(mpreg.At("faces")).Call(ctx, "predict"))
	_, err = client.With(mpreg.At("gpu", "maps")).Call(ctx, "predict")
	fmt.Println(errors.Is(err, mpreg.Unavailable))
	// Output:
	// "small, on any machine" <nil>
	// "large" <nil>
	// "large, for faces" <nil>
	// true
}

// A bound function is called like a local one, with compile-time type checking.
func ExampleBind() {
	node, stop := startNode(map[string]any{
		"add": func(a, b int) int { return a + b },
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	var add func(ctx context.Context, a, b int) (int, error)
	if err := mpreg.Bind(client, "add", &add); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(add(context.Background(), 2, 3))
	// Output: 5 <nil>
}

// A process that runs a node can call the cluster through that node, without a connection.
func ExampleServer_Client() {
	node, stop := startNode(map[string]any{
		"add": func(a, b int) int { return a + b },
	})
	defer stop()

	fmt.Println(mpreg.Call[int](context.Background(), node.Client(), "add", 2, 3))
	// Output: 5 <nil>
}

// Use errors.Is to test an error's code. The error also reports whether the function may have
// run. If it did not, the call is safe to retry.
func ExampleError() {
	node, stop := startNode(map[string]any{
		"pay": func(cents int) error { return errors.New("the card was declined") },
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()
	ctx := context.Background()

	_, err := client.Call(ctx, "refund", 100)
	fmt.Println(errors.Is(err, mpreg.Unavailable))

	_, err = client.Call(ctx, "pay", 100)
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		fmt.Println(e.Code == mpreg.Failed, e.Message)
		fmt.Println(e.Function, "on", e.Node, "was executed:", e.Executed)
	}
	fmt.Println(err)
	// Output:
	// true
	// true the card was declined
	// pay on node-1 was executed: yes
	// mpreg: failed: the card was declined (function "pay", node "node-1", executed)
}

// A function can return application-defined codes, 2000 and above, which callers test with
// errors.Is.
func ExampleErrorf() {
	const soldOut mpreg.Code = 2001
	node, stop := startNode(map[string]any{
		"order": func(product string) error {
			return mpreg.Errorf(soldOut, "there is no %s left", product)
		},
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	_, err := client.Call(context.Background(), "order", "tea")
	fmt.Println(errors.Is(err, soldOut))
	fmt.Println(err)
	// Output:
	// true
	// mpreg: code 2001: there is no tea left (function "order", node "node-1", executed)
}

// Errorf wraps errors with %w. A wrapped mpreg error does not repeat the "mpreg:" prefix, nor its
// code if that is the same.
func ExampleErrorf_wrap() {
	cause := mpreg.Errorf(mpreg.Unavailable, "database is down")

	fmt.Println(mpreg.Errorf(mpreg.Unavailable, "loading order: %w", cause))
	err := mpreg.Errorf(2001, "loading order: %w", cause)
	fmt.Println(err)
	fmt.Println(errors.Is(err, cause))
	// Output:
	// mpreg: unavailable: loading order: database is down
	// mpreg: code 2001: loading order: unavailable: database is down
	// true
}

// fibonacci is a stream, because it returns an iter.Seq2[T, error].
func fibonacci() iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for a, b := 0, 1; ; a, b = b, a+b {
			if !yield(a, nil) {
				return
			}
		}
	}
}

// Stream decodes items as they arrive. Breaking out of the loop stops the function, which would
// otherwise run forever.
func ExampleStream() {
	node, stop := startNode(map[string]any{"fibonacci": fibonacci})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	for n, err := range mpreg.Stream[int](context.Background(), client, "fibonacci") {
		if err != nil || n > 50 {
			break
		}
		fmt.Print(n, " ")
	}
	// Output: 0 1 1 2 3 5 8 13 21 34
}

// Client.Stream yields the items still encoded. If the stream fails, the last pair holds the
// error.
func ExampleClient_Stream() {
	node, stop := startNode(map[string]any{
		"lines": func(n int) iter.Seq2[string, error] {
			return func(yield func(string, error) bool) {
				for i := range n {
					if !yield(fmt.Sprint("line ", i+1), nil) {
						return
					}
				}
				yield("", mpreg.Errorf(2001, "the paper is torn"))
			}
		},
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	for line, err := range client.Stream(context.Background(), "lines", 2) {
		fmt.Println(line, err)
	}
	// Output:
	// "line 1" <nil>
	// "line 2" <nil>
	// null mpreg: code 2001: the paper is torn (function "lines", node "node-1", executed)
}

// CallAll calls the function on every node that provides it, and yields a reply or an error for
// each.
func ExampleClient_CallAll() {
	a, _, stop := startTwo("cache", func(node string) any {
		return func(key string) (string, error) {
			if node == "b" {
				return "", mpreg.Errorf(2404, "no %q here", key)
			}
			return node + "'s value", nil
		}
	})
	defer stop()
	client := mpreg.NewClient(a.URL())
	defer client.Close()

	var lines []string // replies arrive in any order
	for reply, err := range client.CallAll(context.Background(), "cache", "k") {
		if err != nil {
			lines = append(lines, fmt.Sprint(reply.Node, ": ", err))
			continue
		}
		lines = append(lines, fmt.Sprint(reply.Node, ": ", reply.Value))
	}
	slices.Sort(lines)
	for _, line := range lines {
		fmt.Println(line)
	}
	// Output:
	// a: "a's value"
	// b: mpreg: code 2404: no "k" here (function "cache", node "b", hop 1, executed)
}

// A client interceptor wraps every call of the client. This one retries calls that were not
// executed, and sends the attempt number in a header.
func ExampleInterceptor_client() {
	retry := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			for attempt := 1; ; attempt++ {
				inv.Headers = map[string]string{"attempt": fmt.Sprint(attempt)}
				v, err := next(ctx, inv)
				e, ok := errors.AsType[*mpreg.Error](err)
				if !ok || e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedNo || attempt == 3 {
					return v, err
				}
			}
		}
	}
	busy := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if inv.Headers["attempt"] < "3" {
				return mpreg.Value{}, mpreg.Errorf(mpreg.Unavailable, "come back later")
			}
			return next(ctx, inv)
		}
	}
	node, stop := startNode(map[string]any{"upper": strings.ToUpper}, mpreg.WithInterceptors(busy))
	defer stop()
	client := mpreg.NewClient(node.URL(), mpreg.WithInterceptors(retry))
	defer client.Close()

	fmt.Println(client.Call(context.Background(), "upper", "hello"))
	// Output: "HELLO" <nil>
}

// One of the two nodes never responds. A call routed to it is hedged on the other node after
// 10 ms, and the first attempt is canceled.
func ExampleHedge() {
	a, _, stop := startTwo("lookup", func(node string) any {
		return mpreg.Func(func(ctx context.Context, key string) (string, error) {
			if node == "a" {
				<-ctx.Done()
				return "", ctx.Err()
			}
			return "value of " + key, nil
		}, mpreg.Idempotent())
	})
	defer stop()
	client := mpreg.NewClient(a.URL()).With(mpreg.Hedge(10 * time.Millisecond))
	defer client.Close()

	fmt.Println(mpreg.Call[string](context.Background(), client, "lookup", "k"))
	// Output: value of k <nil>
}

// The second call starts before the function is registered, and waits for it.
func ExampleWaitForRoute() {
	node, stop := startNode(nil)
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	_, err := client.Call(context.Background(), "upper", "hello")
	fmt.Println(errors.Is(err, mpreg.Unavailable))

	time.AfterFunc(20*time.Millisecond, func() { _ = node.Register("upper", strings.ToUpper) })
	patient := client.With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))
	fmt.Println(mpreg.Call[string](context.Background(), patient, "upper", "hello"))
	// Output:
	// true
	// HELLO <nil>
}

// The client has the URLs of two nodes, and the connected one stops during the call. The
// function may have run there, so the client retries on the other node only because the call is
// marked Idempotent.
func ExampleIdempotent() {
	running := make(chan string, 1)
	var attempts atomic.Int32
	put := func(ctx context.Context, key string) (string, error) {
		if attempts.Add(1) > 1 {
			return "put " + key, nil
		}
		running <- mpreg.InfoFromContext(ctx).Node
		<-ctx.Done() // until its node stops
		return "", ctx.Err()
	}
	a, stopA := startImpatient("a", put)
	defer stopA()
	b, stopB := startImpatient("b", put)
	defer stopB()
	client := mpreg.NewClient(a.URL() + "," + b.URL())
	defer client.Close()

	go func() { // the client may have connected to either node
		if <-running == "a" {
			stopA()
		} else {
			stopB()
		}
	}()
	fmt.Println(mpreg.Call[string](context.Background(), client.With(mpreg.Idempotent()), "put", "k"))
	// Output: put k <nil>
}

// startImpatient runs a node that provides put and cancels running calls when it stops. stop
// may be called more than once.
func startImpatient(name string, put any) (node *mpreg.Server, stop func()) {
	node, err := mpreg.NewServer(mpreg.Config{Name: name, DrainTimeout: time.Millisecond}, mpreg.WithLogger(testkit.Quiet))
	if err != nil {
		panic(err)
	}
	if err := node.Register("put", put); err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx) }()
	if err := node.Ready(ctx); err != nil {
		panic(err)
	}
	return node, sync.OnceFunc(func() { cancel(); <-served })
}

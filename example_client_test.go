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

// The method of Client has no type argument. Its result stays encoded until the program
// decodes it.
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

// With returns a view of a client: it uses the same connection, and its calls have
// further options.
func ExampleClient_With() {
	node, stop := startNode(map[string]any{
		"wait": func(ctx context.Context) error {
			<-ctx.Done() // the function's context has the deadline of the caller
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

// If the last parameter of a function is a struct, it takes keyword arguments. The tags
// of its fields name and check them. Callers may leave them out.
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
	// mpreg: invalid_argument: the keyword arguments are not valid: rate breaks the rule "lte=1" (function "train", node "node-1", not executed)
}

// Functions are registered with locs, which are labels of the data or devices that they
// run against. A call names the locs that it needs. It goes to the offer that has them
// all and has the fewest others.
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
	fmt.Println(errors.Is(err, mpreg.NotFound))
	// Output:
	// "small, on any machine" <nil>
	// "large" <nil>
	// "large, for faces" <nil>
	// true
}

// A bound function is called like a local one, and the compiler checks the calls.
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

// A process that runs a node calls the cluster through this node, without a connection.
func ExampleServer_Client() {
	node, stop := startNode(map[string]any{
		"add": func(a, b int) int { return a + b },
	})
	defer stop()

	fmt.Println(mpreg.Call[int](context.Background(), node.Client(), "add", 2, 3))
	// Output: 5 <nil>
}

// Every error has a code, for which errors.Is can test. It also says whether the function
// may have run. If it did not run, the call can be repeated without harm.
func ExampleError() {
	node, stop := startNode(map[string]any{
		"pay": func(cents int) error { return errors.New("the card was declined") },
	})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()
	ctx := context.Background()

	_, err := client.Call(ctx, "refund", 100)
	fmt.Println(errors.Is(err, mpreg.NotFound))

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

// A function can return an error with a code of the application, from 2000 on. Its caller
// can test for this code.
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

// Stream decodes the items as they come. The function would run for ever, but it stops
// when the loop is left.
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

// The method of Client has no type argument, so the items stay encoded. If the stream
// fails, the last pair has the error.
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

// CallAll calls the function on every node that offers it. Each node has a reply or an
// error of its own.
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

	var lines []string // replies come in any order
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

// An interceptor of a client runs around every call of the client. This one repeats a
// call if the node has not executed it, and numbers the attempts.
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

// One of the two nodes never answers. If a call has gone there, it is tried at the other
// node after 10 ms, and the first attempt is canceled.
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

// The second call is made before any node offers the function, and waits for it.
func ExampleWaitForRoute() {
	node, stop := startNode(nil)
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	_, err := client.Call(context.Background(), "upper", "hello")
	fmt.Println(errors.Is(err, mpreg.NotFound))

	time.AfterFunc(20*time.Millisecond, func() { _ = node.Register("upper", strings.ToUpper) })
	patient := client.With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))
	fmt.Println(mpreg.Call[string](context.Background(), patient, "upper", "hello"))
	// Output:
	// true
	// HELLO <nil>
}

// The client knows two nodes, and the one that it is connected to stops during the call.
// The function may have run there. The client sends the call to the other node only
// because the option Idempotent says that a second run does no harm.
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

// startImpatient runs a node that offers put, and that cancels running calls when it stops.
// stop may be called more than once.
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

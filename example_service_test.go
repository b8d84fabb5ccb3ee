package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/mpreg/mpreg"
)

func ExampleDef() {
	// In a real program, the provider and its callers import this from a shared package.
	const Add mpreg.Def[func(context.Context, int, int) (int, error)] = "add"

	node, stop := startNode(nil)
	defer stop()
	err := Add.Register(node, func(_ context.Context, a, b int) (int, error) { return a + b, nil }, nil)
	if err != nil {
		fmt.Println(err)
		return
	}

	ctx := context.Background()
	add := Add.Bind(node.Client())
	fmt.Println(add(ctx, 1, 2)) // add(ctx, "1", "2") would not compile

	// Check detects a caller and a provider that were built from different definitions.
	const OldAdd mpreg.Def[func(context.Context, string, string) (int, error)] = "add"
	fmt.Println("same definition:", Add.Check(ctx, node.Client()))
	fmt.Println("old definition rejected:", errors.Is(OldAdd.Check(ctx, node.Client()), mpreg.InvalidArgument))
	// Output:
	// 3 <nil>
	// same definition: <nil>
	// old definition rejected: true
}

// Two nodes count visits, each in its own memory. All calls for one user reach the same counter,
// whichever node they are sent to.
func ExampleSharded() {
	a, b, stop := startTwo("visit", func(string) any {
		var mu sync.Mutex
		visits := make(map[string]int)
		return mpreg.Func(func(user string) int {
			mu.Lock()
			defer mu.Unlock()
			visits[user]++
			return visits[user]
		}, mpreg.Sharded())
	})
	defer stop()

	ctx := context.Background()
	for _, node := range []*mpreg.Server{a, b, a} {
		count, err := mpreg.Call[int](ctx, node.Client().With(mpreg.Key("user-7")), "visit", "user-7")
		fmt.Println("through", node.Name(), count, err)
	}

	_, err := a.Client().Call(ctx, "visit", "user-7")
	fmt.Println("rejected without a key:", errors.Is(err, mpreg.InvalidRequest))
	// Output:
	// through a 1 <nil>
	// through b 2 <nil>
	// through a 3 <nil>
	// rejected without a key: true
}

var ErrUnknownItem = errors.New("unknown item")

// StockError reaches the caller as JSON, so its field is exported.
type StockError struct{ Left int }

func (e *StockError) Error() string { return fmt.Sprintf("only %d left", e.Left) }

func ExampleRegisterError() {
	// Both the provider and its callers do this, typically in the init function of a shared package.
	mpreg.RegisterError(2101, ErrUnknownItem)     // a sentinel
	mpreg.RegisterError(2102, (*StockError)(nil)) // a type

	node, stop := startNode(map[string]any{"reserve": func(item string) error {
		if item != "apple" {
			return fmt.Errorf("reserving %s: %w", item, ErrUnknownItem)
		}
		return &StockError{Left: 3}
	}})
	defer stop()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	ctx := context.Background()
	_, err := client.Call(ctx, "reserve", "pear")
	fmt.Println("unknown item:", errors.Is(err, ErrUnknownItem))

	_, err = client.Call(ctx, "reserve", "apple")
	if stock, ok := errors.AsType[*StockError](err); ok {
		fmt.Println("apples left:", stock.Left)
	}
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		fmt.Println("code:", int(e.Code))
	}
	// Output:
	// unknown item: true
	// apples left: 3
	// code: 2102
}

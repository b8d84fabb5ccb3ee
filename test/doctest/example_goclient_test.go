package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/go-client.md, and ClientFromEnv in docs/getting-started/security.md.

const InStock mpreg.Def[func(ctx context.Context, item string) (int, error)] = "stock.Count"

func Example_goClientCalls() {
	server, _, stop := serve(mpreg.Config{})
	defer stop()
	check(InStock.Register(server, func(context.Context, string) (int, error) { return 7, nil }, []string{"region=eu"}))
	check(InStock.Register(server, func(context.Context, string) (int, error) { return 7, nil }, []string{"region=us"}))
	check(InStock.Register(server, func(context.Context, string) (int, error) { return 7, nil }, nil))

	client := server.Client()

	inStock := InStock.Bind(client)
	count, err := inStock(ctx, "ink")
	fmt.Println(count, err)

	count, err = mpreg.Call[int](ctx, client, "stock.Count", "ink")
	fmt.Println(count, err)

	eu := client.With(mpreg.At("region=eu"), mpreg.Timeout(2*time.Second))
	count, err = InStock.Bind(eu)(ctx, "ink")
	fmt.Println(count, err)

	_, err = InStock.Bind(eu.With(mpreg.At("region=us")))(ctx, "ink") // no registration has both locs
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		switch e.Executed {
		case mpreg.ExecutedNo:
			fmt.Println("the function did not start, so it is safe to call again")
		case mpreg.ExecutedYes:
			fmt.Println("the function ran, at least in part")
		case mpreg.ExecutedMaybe:
			fmt.Println("the outcome is unknown, so look it up before calling again")
		}
	}
	// Output:
	// 7 <nil>
	// 7 <nil>
	// 7 <nil>
	// the function did not start, so it is safe to call again
}

func connectAndCloseView() error {
	client, err := mpreg.ClientFromEnv(mpreg.Timeout(5 * time.Second))
	if err != nil {
		return err
	}
	defer client.Close()

	startup, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := client.Ready(startup); err != nil {
		return err // includes the reason why the last connection attempt failed
	}

	check(client.With(mpreg.Timeout(0)).Close())
	_, err = client.Call(ctx, "echo", "hi")
	return err
}

// echoFromEnv is also called by TestSecuredCluster.
func echoFromEnv(ctx context.Context) (string, error) {
	client, err := mpreg.ClientFromEnv()
	if err != nil {
		return "", err
	}
	defer client.Close()
	return mpreg.Call[string](ctx, client, "echo", "hi")
}

func Example_goClientFromEnv() {
	server, _, stop := serve(mpreg.Config{})
	defer stop()
	defer inDirWith(map[string]string{".env": "MPREG_URL=" + server.URL()})()

	fmt.Println(echoFromEnv(ctx))
	fmt.Println(errors.Is(connectAndCloseView(), mpreg.ErrClosed))
	// Output:
	// hi <nil>
	// true
}

package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

func registerDivide(server *mpreg.Server) {
	err := server.Register("divide", func(ctx context.Context, a, b float64) (float64, error) {
		if b == 0 {
			return 0, errors.New("division by zero")
		}
		return a / b, nil
	})
	check(err)
}

func Example_functionRegister() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	registerDivide(server)

	q, err := mpreg.Call[float64](ctx, client, "divide", 1, 4) // 0.25

	fmt.Println(q, err)
	_, err = client.Call(ctx, "divide", 1, 0)
	fmt.Println(errors.Is(err, mpreg.Failed))
	// Output:
	// 0.25 <nil>
	// true
}

func Example_functionReplace() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	price, newPrice := func() int { return 1 }, func() int { return 2 }
	{
		err := server.Register("price", mpreg.Func(price, mpreg.Idempotent(), mpreg.MaxConcurrent(8)), "region=eu")
		check(err)
	}
	fmt.Println(client.Call(ctx, "price"))
	{
		err := server.Replace("price", newPrice, "region=eu")
		check(err)
	}
	fmt.Println(client.Call(ctx, "price"))
	// Output:
	// 1 <nil>
	// 2 <nil>
}

func Example_functionKeywords() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()

	type Options struct {
		Rate  float64 `json:"rate" validate:"required,gt=0,lte=1"`
		Years int     `json:"years"` // 0 if omitted
	}
	err := server.Register("grow", func(capital float64, o Options) float64 {
		return capital * math.Pow(1+o.Rate, float64(o.Years))
	})

	check(err)
	v, err := client.Call(ctx, "grow", 100, mpreg.Kwargs{"rate": 0.5, "years": 2}) // 225.0
	fmt.Println(v, err)
	fmt.Println(client.Call(ctx, "grow", 100, Options{Rate: 0.5, Years: 2}))

	_, err = client.Call(ctx, "grow", 100, mpreg.Kwargs{"years": 2}) // rate is required
	fmt.Println(errors.Is(err, mpreg.InvalidArgument))               // true
	// Output:
	// 225.0 <nil>
	// 225.0 <nil>
	// true
}

func boundQuarter(client *mpreg.Client) (float64, error) {
	var divide func(context.Context, float64, float64) (float64, error)
	if err := mpreg.Bind(client, "divide", &divide); err != nil {
		return 0, err
	}
	return divide(ctx, 1, 4)
}

func Example_functionBind() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	registerDivide(server)
	fmt.Println(boundQuarter(client))
	// Output: 0.25 <nil>
}

func Example_functionNested() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	registerDivide(server)

	err := server.Register("half", func(ctx context.Context, x float64) (float64, error) {
		return mpreg.Call[float64](ctx, mpreg.FromContext(ctx), "divide", x, 2)
	})

	check(err)
	fmt.Println(client.Call(ctx, "half", 3))
	// Output: 1.5 <nil>
}

func Example_functionCodec() {
	server, _, stop := serve(mpreg.Config{})
	defer stop()
	url := server.URL()

	client := mpreg.NewClient(url, mpreg.WithCodec(codec.CBOR{}))

	defer client.Close()
	fmt.Println(mpreg.Call[float64](ctx, client, "echo", math.NaN()))
	// Output: NaN <nil>
}

func mountNode(mux *http.ServeMux, addr string) (*mpreg.Server, error) {
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return nil, err
	}
	server, err := mpreg.NewServer(cfg, mpreg.WithMount("ws://"+addr+"/rpc"))
	if err != nil {
		return nil, err
	}
	mux.Handle("/rpc", server.HTTP())
	mux.Handle("/rpc/", server.HTTP())
	return server, nil
}

func Example_functionEmbed() {
	mux := http.NewServeMux()
	web := httptest.NewServer(mux)
	defer web.Close()
	server, err := mountNode(mux, web.Listener.Addr().String())
	check(err)
	post := func() {
		resp, err := web.Client().Post(web.URL+"/rpc/call/mpreg.status", "application/json", nil)
		check(err)
		defer resp.Body.Close()
		fmt.Println(resp.StatusCode)
	}

	post()
	defer background(server)()
	post()
	client := mpreg.NewClient(server.URL())
	defer client.Close()
	fmt.Println(client.Call(ctx, "echo", 1))
	// Output:
	// 503
	// 200
	// 1 <nil>
}

package integrations_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	"github.com/labstack/echo/v4"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregotel"
)

// traces returns an option for nodes and clients, and a function that sends the last spans.
func traces(ctx context.Context) (tracer mpreg.Option, shutdown func(context.Context) error, err error) {
	exporter, err := otlptracehttp.New(ctx) // to OTEL_EXPORTER_OTLP_ENDPOINT, or to localhost:4318
	if err != nil {
		return nil, nil, err
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter))
	return mpreg.WithTracer(mpregotel.Tracer(provider)), provider.Shutdown, nil
}

// A program sends the spans of its node and of its client to a collector.
func Example() {
	var c collector // stands for OpenTelemetry's
	server := httptest.NewServer(&c)
	defer server.Close()
	os.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)

	ctx := context.Background()
	tracer, shutdown, err := traces(ctx)
	check(err)
	quiet := mpreg.WithLogger(slog.New(slog.DiscardHandler))
	node, err := mpreg.NewServer(mpreg.Config{}, tracer, quiet)
	check(err)
	check(node.Register("add", func(a, b int) int { return a + b }))
	serving, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- node.Serve(serving) }()
	check(node.Ready(ctx))
	client := mpreg.NewClient(node.URL(), tracer, quiet)

	fmt.Println(mpreg.Call[int](ctx, client, "add", 1, 2))

	check(client.Close())
	stop()
	check(<-served)
	check(shutdown(ctx))
	fmt.Print(c.tree())
	// Output:
	// 3 <nil>
	// shop add client
	//   shop add server
}

// TestRouters runs the following functions.

func mountInServeMux(mux *http.ServeMux, server *mpreg.Server) {
	mux.Handle("/rpc", server.HTTP())
	mux.Handle("/rpc/", server.HTTP())
}

func mountInChi(router chi.Router, server *mpreg.Server) {
	router.Mount("/rpc", server.HTTP())
}

func mountInGin(router *gin.Engine, server *mpreg.Server) {
	router.Any("/rpc", gin.WrapH(server.HTTP()))
	router.Any("/rpc/*path", gin.WrapH(server.HTTP()))
}

func mountInEcho(router *echo.Echo, server *mpreg.Server) {
	router.Any("/rpc", echo.WrapHandler(server.HTTP()))
	router.Any("/rpc/*", echo.WrapHandler(server.HTTP()))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

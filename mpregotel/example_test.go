package mpregotel_test

import (
	"context"
	"fmt"
	"log/slog"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregotel"
)

// A node and a client export their spans. This example keeps them in memory; a real program uses an
// exporter such as otlptracehttp.
func Example() {
	ctx := context.Background()
	exporter := tracetest.NewInMemoryExporter()
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter))
	tracer := mpreg.WithTracer(mpregotel.Tracer(provider))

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
	check(provider.ForceFlush(ctx))
	for _, span := range exporter.GetSpans() {
		fmt.Println(span.Name, span.SpanKind, "has a parent:", span.Parent.IsValid())
	}
	check(provider.Shutdown(ctx))
	// Unordered output:
	// 3 <nil>
	// add client has a parent: false
	// add server has a parent: true
}

// Sampled records only a fraction of the traces, which is enough for most programs.
func ExampleSampled() {
	provider := sdktrace.NewTracerProvider()

	tracer := mpreg.WithTracer(mpregotel.Sampled(provider, 0.01)) // 1 trace in 100

	client := mpreg.NewClient("ws://127.0.0.1:6747", tracer)
	check(client.Close())
	// Output:
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

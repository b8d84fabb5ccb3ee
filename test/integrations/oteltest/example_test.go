package oteltest_test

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
func Example_sampled() {
	exporter := tracetest.NewInMemoryExporter()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSyncer(exporter))

	tracer := mpreg.WithTracer(mpregotel.Sampled(provider, 0.01)) // 1 trace in 100

	node, err := mpreg.NewServer(mpreg.Config{}, tracer, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	check(err)
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx) }()
	check(node.Ready(ctx))
	for range 5000 {
		_, err := node.Client().Call(ctx, "echo", 1)
		check(err)
	}
	stop()
	check(<-served)

	traces := 0
	for _, span := range exporter.GetSpans() {
		if !span.Parent.IsValid() {
			traces++
		}
	}
	fmt.Println("about 50 of 5,000 calls were traced:", 10 < traces && traces < 110)
	// Output: about 50 of 5,000 calls were traced: true
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

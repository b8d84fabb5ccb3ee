package mpregotel_test

import (
	"fmt"

	"go.opentelemetry.io/otel"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregotel"
)

// A node and a client send their spans to the program's provider. Set that up with the OpenTelemetry SDK and an exporter, as
// docs/operations/tracing.md shows.
func Example() {
	tracer := mpreg.WithTracer(mpregotel.Sampled(otel.GetTracerProvider(), 0.01)) // 1 trace in 100

	client := mpreg.NewClient("ws://127.0.0.1:6747", tracer)
	defer client.Close()
	_, err := mpreg.NewServer(mpreg.Config{}, tracer)
	fmt.Println(err)
	// Output: <nil>
}

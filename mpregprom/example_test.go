package mpregprom_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregprom"
)

// A node serves its metrics on its own port, under the same access control as calls.
func ExampleRegister() {
	ctx, stop := context.WithCancel(context.Background())
	server, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithLogger(testkit.Quiet))
	if err != nil {
		panic(err)
	}
	if err := addMetrics(server); err != nil {
		panic(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ctx) }()
	if err := server.Ready(ctx); err != nil {
		panic(err)
	}
	if _, err := server.Client().Call(ctx, "echo", "hi"); err != nil {
		panic(err)
	}

	response, err := http.Get("http" + strings.TrimPrefix(server.URL(), "ws") + "/metrics")
	if err != nil {
		panic(err)
	}
	text, _ := io.ReadAll(response.Body)
	_ = response.Body.Close()
	http.DefaultClient.CloseIdleConnections()
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "mpreg_calls_total") {
			fmt.Print(line)
		}
	}
	stop()
	fmt.Println(<-ended)
	// Output:
	// mpreg_calls_total{function="echo",outcome="ok",role="local"} 1
	// <nil>
}

func addMetrics(server *mpreg.Server) error {
	metrics := prometheus.NewRegistry()
	if err := mpregprom.Register(metrics, server); err != nil {
		return err
	}
	server.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	return nil
}

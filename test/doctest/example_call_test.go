package doctest_test

import (
	"context"
	"fmt"
	"log/slog"
	"os/exec"

	"github.com/mpreg/mpreg"
)

var ctx = context.Background()

var quiet = mpreg.WithLogger(slog.New(slog.DiscardHandler))

// serve runs a node. It returns the node, a client, and a function that ends
// both.
func serve(cfg mpreg.Config, opts ...mpreg.ServerOption) (*mpreg.Server, *mpreg.Client, func()) {
	server, err := mpreg.NewServer(cfg, append(opts, quiet)...)
	check(err)
	stop := background(server)
	client := mpreg.NewClient(server.URL(), quiet)
	return server, client, func() {
		_ = client.Close()
		stop()
	}
}

// background runs server until the returned function is called.
func background(server *mpreg.Server) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx) }()
	check(server.Ready(ctx))
	return func() {
		cancel()
		check(<-served)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func Example_startJoin() {
	seed, client, stop := serve(mpreg.Config{Name: "a"})
	defer stop()
	seedURL := seed.URL()

	server, err := mpreg.NewServer(mpreg.Config{Name: "d", Peers: []string{seedURL}})

	check(err)
	check(server.Register("whoami", server.Name))
	defer background(server)()
	fmt.Println(mpreg.Call[string](ctx, client.With(mpreg.WaitForRoute(), mpreg.Timeout(patience)), "whoami"))
	// Output: d <nil>
}

// secureClient is called by TestSecuredCluster.
func secureClient(url string) (*mpreg.Client, error) {
	ca, err := mpreg.TLSFromFiles(mpreg.TLSFiles{CA: "ca.pem"})
	if err != nil {
		return nil, err
	}
	token, err := mpreg.TokenFromFile("cluster.token")
	if err != nil {
		return nil, err
	}
	return mpreg.NewClient(url, ca, token), nil
}

// superviseWorkers is called by TestSupervisedWorker.
func superviseWorkers(server *mpreg.Server) error {
	err := server.Supervise(2, func() *exec.Cmd { return exec.Command("python3", "worker.py") }, "a100")
	return err
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/mpreg/mpreg"
)

var transportSection = compare("transport",
	"Small JSON calls from a node's own process and over plain HTTP. Each pair is subject / reference:",
	[]scenario{
		{"in process vs socket", smallValue, manyCallers, contender{connect: connectInProcess}, plainCluster.run(directCall)},
		{
			"HTTP vs net/http handler", 0, 16,
			contender{servers: plainCluster.servers(), connect: connectHTTP},
			contender{servers: []server{serveAdd}, connect: connectHTTP},
		},
	})

// connectInProcess starts a node in the client's process.
func connectInProcess(ctx context.Context, _ string) (client, error) {
	n, running, err := plainCluster.start(ctx, mpreg.Config{Name: clusterNodes[0]})
	if err != nil {
		return client{}, err
	}
	c := n.Client()
	return scenarioClient(running, func(size int) operation { return directCall(c, size) }), nil
}

// connectHTTP returns a client that posts calls of "add" to a node or to serveAdd.
func connectHTTP(_ context.Context, address string) (client, error) {
	url := "http://" + strings.TrimPrefix(address, "ws://") + "/call/add"
	c := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: manyCallers}}
	add := func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("[1,2]"))
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := c.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && string(bytes.TrimSpace(body)) != "3" {
			err = fmt.Errorf("wrong result: got %q, want 3", body)
		}
		return err
	}
	disconnect := closing(func() error { c.CloseIdleConnections(); return nil })
	return scenarioClient(disconnect, func(int) operation { return add }), nil
}

// serveAdd serves "add" with a minimal net/http handler.
func serveAdd(ctx context.Context, _ []string) (string, io.Closer, error) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /call/add", func(w http.ResponseWriter, r *http.Request) {
		var args [2]int
		if err := json.NewDecoder(r.Body).Decode(&args); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(args[0] + args[1]) // the client reports a missing response
	})
	return startHTTP(ctx, mux)
}

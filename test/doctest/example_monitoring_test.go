package doctest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/mpreg/mpreg"
)

func Example_mountedEndpoints() {
	server, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithMount("ws://127.0.0.1:8080/mpreg"), quiet)
	check(err)
	defer runUntilStopped(server)()
	mux := http.NewServeMux()

	mux.Handle("/mpreg", server)                                   // websockets
	mux.HandleFunc("/readyz", server.ServeReady)                   // one endpoint
	mux.Handle("/node/", http.StripPrefix("/node", server.HTTP())) // or all of them

	for _, path := range []string{"/readyz", "/node/healthz"} {
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, http.NoBody))
		fmt.Println(path, response.Code)
	}
	// Output:
	// /readyz 200
	// /node/healthz 200
}

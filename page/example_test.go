package page_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/page"
)

// A program with its own HTTP server can serve the web UI under a path prefix.
func ExampleAdd() {
	server, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithMount("ws://127.0.0.1:8080/rpc"))
	if err != nil {
		panic(err)
	}
	page.Add(server)
	mux := http.NewServeMux()
	mux.Handle("/rpc", server.HTTP())
	mux.Handle("/rpc/", server.HTTP())

	answer := httptest.NewRecorder()
	mux.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/rpc/", http.NoBody))
	fmt.Println(answer.Code, answer.Header().Get("Content-Type"))
	// Output: 200 text/html; charset=utf-8
}

package protocoltest_test

import (
	"fmt"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// roundTrip completes an echo call through the worker, which ensures that the node has read
// everything the worker sent earlier.
func roundTrip(w testkit.Worker, c *mpreg.Client, fn string) {
	w.T.Helper()
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](w.T.Context(), c, fn) })
	w.Respond(w.NextCall(), `"well"`)
	if got := testkit.Within(w.T, "an answer", result); got.Value != "well" || got.Err != nil {
		w.T.Fatalf("got %v", got)
	}
}

// offersOf lists the functions that a node offers, with their locs.
func offersOf(s *mpreg.Server) []string {
	list := []string{}
	for _, f := range s.Functions() {
		list = append(list, fmt.Sprint(f.Name, f.Locs))
	}
	return list
}

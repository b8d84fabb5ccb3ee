// Nethttp serves the function of the README with net/http alone.
package main

import (
	"encoding/json"
	"log" //nolint:depguard // as a first program would
	"net/http"
	"os"
)

func main() {
	http.HandleFunc("POST /add", func(w http.ResponseWriter, r *http.Request) {
		var args [2]int
		if err := json.NewDecoder(r.Body).Decode(&args); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		_ = json.NewEncoder(w).Encode(args[0] + args[1])
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("MPREG_PORT"), nil)) //nolint:gosec // as a first program would
}

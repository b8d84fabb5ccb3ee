// Mpregclient is a program that makes one call with mpreg.
package main

import (
	"context"
	"log" //nolint:depguard // as a first program would
	"os"

	"github.com/mpreg/mpreg"
)

func main() {
	client := mpreg.NewClient("ws://127.0.0.1:" + os.Getenv("MPREG_PORT"))
	if _, err := mpreg.Call[int](context.Background(), client, "add", 1, 2); err != nil {
		log.Fatal(err)
	}
}

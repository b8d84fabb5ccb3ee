// This program provides and calls services that "mpreggen -exact" has written. TestExactCode adds the files of
// test/exacttest to it, and runs the generator.
//
//	exact provide        runs a node with all services, and prints its URL
//	exact call URL...    calls them through each node, and prints how that differs from direct calls
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/mpreg/mpreg"
)

// seeds gives each of the three choices of codec five calls of each service, and two more that only assign values.
const seeds, assigningSeeds = 15, 6

var quiet = mpreg.WithLogger(slog.New(slog.DiscardHandler))

func main() {
	registerErrors()
	if os.Args[1] == "provide" {
		if err := provide(context.Background()); err != nil {
			log.Fatal(err)
		}
		return
	}
	for _, url := range os.Args[2:] {
		callThrough(context.Background(), url)
	}
}

// provide serves until the standard input ends.
func provide(ctx context.Context) error {
	s, err := mpreg.NewServer(mpreg.Config{}, quiet)
	if err != nil {
		return err
	}
	if err := errors.Join(registerServices(s), RegisterForms(s, forms{})); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		if s.Ready(ctx) == nil {
			fmt.Println(s.URL())
			_, _ = io.Copy(io.Discard, os.Stdin)
		}
	}()
	return s.Serve(ctx)
}

func callThrough(ctx context.Context, url string) {
	client := mpreg.NewClient(url, quiet, mpreg.WithoutDiscovery(), mpreg.Timeout(30*time.Second))
	defer client.Close()
	patient := client.With(mpreg.WaitForRoute())
	for seed := range uint64(seeds + assigningSeeds) {
		if seed >= seeds {
			seed += firstAssigningSeed
		}
		for _, difference := range differences(ctx, patient, seed) {
			fmt.Println(difference)
		}
	}
	ctx = mpreg.NewContext(ctx, patient)
	if got, want := useForms(ctx, FormsClient{}), useForms(ctx, forms{}); got != want {
		fmt.Printf("Forms: got\n%swant\n%s", got, want)
	}
	fmt.Println("done")
}

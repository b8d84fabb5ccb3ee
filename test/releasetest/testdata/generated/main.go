// This program provides and calls a generated service. The tests fill in service.go.tmpl, and run the generator.
//
//	generated provide NAME [PEER...]   runs a node with the loc build-NAME, and prints its URL
//	generated call URL FIRST LAST      runs each case at the providers with those names, or at any for "*", and prints its outcome
//	generated load URLS                calls until the standard input ends, and fails if a call does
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
	"github.com/mpreg/mpreg/codec"
)

var quiet = mpreg.WithLogger(slog.New(slog.DiscardHandler))

func main() {
	var err error
	switch ctx, args := context.Background(), os.Args[2:]; os.Args[1] {
	case "provide":
		err = provide(ctx, args[0], args[1:])
	case "call":
		err = call(ctx, args[0], locsOf(args[1]), locsOf(args[2]))
	case "load":
		err = load(ctx, args[0])
	}
	if err != nil {
		log.Fatal(err)
	}
}

func locsOf(provider string) []string {
	if provider == "*" {
		return nil
	}
	return []string{"build-" + provider}
}

// call prints "right", "error" or "wrong" for each case.
func call(ctx context.Context, url string, first, last []string) error {
	client := mpreg.NewClient(url, quiet, mpreg.WithoutDiscovery(), mpreg.Timeout(30*time.Second))
	defer client.Close()
	outcomes := make(map[string]string)
	for name, run := range cases {
		for _, format := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
			name := name + " in " + format.Name()
			c := client.With(mpreg.UseCodec(format), mpreg.Header("case", name))
			err := run(caller{mpreg.NewContext(ctx, c), c, first, last})
			if wrong, ok := errors.AsType[wrongValue](err); ok {
				outcomes[name] = "wrong result " + string(wrong)
			} else if outcomes[name] = "right"; err != nil {
				outcomes[name] = fmt.Sprintf("error %q", err)
			}
		}
	}
	r := mpreg.NewRequest()
	mistakes, err := result[[]map[string]string](caller{Context: ctx, client: client}, r, r.Add("mistakes").AtEach("build-*").RequireShards(1))
	for _, ofProvider := range mistakes {
		for name, got := range ofProvider {
			outcomes[name] = "wrong argument " + got
		}
	}
	for name, outcome := range outcomes {
		fmt.Printf("%s: %s\n", name, outcome)
	}
	return err
}

// load prints a line when it has run each case once.
func load(ctx context.Context, urls string) error {
	client := mpreg.NewClient(urls, quiet, mpreg.Timeout(30*time.Second))
	defer client.Close()
	stop, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	for round := 0; stop.Err() == nil; round++ {
		for name, run := range cases {
			if err := run(caller{Context: mpreg.NewContext(ctx, client), client: client}); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		if round == 0 {
			fmt.Println("running")
		}
	}
	return nil
}

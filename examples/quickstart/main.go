// Quickstart starts a node and calls its functions over a WebSocket. The
// functions and the node are in node.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/mpreg/mpreg"
)

func main() {
	if err := run(context.Background(), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "quickstart:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, stdout io.Writer) (err error) {
	node, stop, err := start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	// Call decodes the result into its type argument.
	words, err := mpreg.Call[[]string](ctx, client, "words", "functions find each other")
	if err != nil {
		return err
	}
	fmt.Fprintf(stdout, "words:   %q\n", words)

	// Keyword arguments come last.
	loud, err := mpreg.Call[string](ctx, client, "shout", "hello", mpreg.Kwargs{"marks": 3})
	if err != nil {
		return err
	}
	fmt.Fprintf(stdout, "shout:   %q\n", loud)

	// A request can hold dependent calls. Passing a command as an argument passes
	// its result. With definitions, the types are checked before anything is sent.
	const (
		Words   mpreg.Def[func(context.Context, string) ([]string, error)]             = "words"
		Longest mpreg.Def[func(context.Context, []string) (string, error)]             = "longest"
		Shout   mpreg.Def[func(context.Context, string, shoutOptions) (string, error)] = "shout"
	)
	r := mpreg.NewRequest()
	long := Longest.Add(r, Words.Add(r, "each runs when its inputs are ready"))
	Shout.Add(r, long, shoutOptions{Marks: 1})
	resp, err := client.Do(ctx, r)
	if err != nil {
		return err
	}
	fmt.Fprintf(stdout, "graph:   %s\n", resp.Results["shout"])

	// An error carries a code and reports whether the function ran.
	_, err = client.Call(ctx, "longest", []string{})
	fmt.Fprintf(stdout, "error:   %v\nits code is noWords: %t\n", err, errors.Is(err, noWords))
	return nil
}

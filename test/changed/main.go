// Changed selects the tests and linters that a change can affect, for ".ci/run changed". It runs in the root of the
// repository, reads the names of the changed files, one on each line, and prints what it has selected and why.
// The name "." means that the changes are unknown.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
)

func main() {
	short := flag.Bool("short", false, "plan only the short tests, and no linter")
	steps := flag.String("steps", "", "write the steps to this `file`, for .ci/lib/changed.sh")
	flag.Parse()
	if err := run(context.Background(), *short, *steps); err != nil {
		fmt.Fprintln(os.Stderr, "changed:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, short bool, stepsFile string) error {
	names, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	r, err := load(ctx, ".")
	if err != nil {
		return err
	}
	p := r.plan(strings.FieldsFunc(string(names), func(r rune) bool { return r == '\n' }), short)
	if _, err := os.Stdout.WriteString(p.String()); err != nil || stepsFile == "" {
		return err
	}
	return os.WriteFile(stepsFile, []byte(p.steps()), 0o600)
}

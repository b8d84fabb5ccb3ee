package doctest_test

import (
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strings"

	"github.com/mpreg/mpreg"
)

// These examples back the section on input streams in docs/guides/streaming.md.

func Example_guideInputStreams() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	store := func(string) io.Writer { return os.Stdout }
	file, lines := strings.NewReader("buy milk\n"), []string{"ready", "go"}

	server.MustRegister("upload", func(name string, body io.Reader) (int64, error) {
		return io.Copy(store(name), body)
	})
	server.MustRegister("shout", func(lines iter.Seq2[string, error]) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			for line, err := range lines {
				if !yield(strings.ToUpper(line), err) {
					return
				}
			}
		}
	})

	size, err := mpreg.Call[int64](ctx, client, "upload", "notes.txt", mpreg.Input(file))
	fmt.Println(size, err)

	for reply, err := range mpreg.Stream[string](ctx, client, "shout", slices.Values(lines)) {
		fmt.Println(reply, err)
	}
	// Output:
	// buy milk
	// 9 <nil>
	// READY <nil>
	// GO <nil>
}

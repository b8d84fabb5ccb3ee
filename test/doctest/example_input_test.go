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

// These examples back the sections on input streams in docs/guides/streaming.md and call-graphs.md.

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

func Example_guideMergingResults() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()

	merge := func(counts iter.Seq2[int, error]) (total int, err error) {
		for count, err := range counts {
			if err != nil {
				return 0, err
			}
			total += count
		}
		return total, nil
	}
	server.MustRegister("merge", merge)
	server.MustRegister("count", func(word string) int { return len(word) })

	r := mpreg.NewRequest()
	words := r.Add("echo", []string{"one", "three"})
	total := r.Add("merge", r.Add("count", words.Each()))
	resp, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[int](resp, total))
	// Output: 8 <nil>
}

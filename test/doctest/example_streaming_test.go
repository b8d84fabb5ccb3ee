package doctest_test

import (
	"fmt"
	"iter"

	"github.com/mpreg/mpreg"
)

// This example backs docs/guides/streaming.md.

func Example_guideStreaming() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()

	server.MustRegister("count", func(n int) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			for i := range n {
				if !yield(i, nil) { // blocks while the caller is behind
					return // the caller has stopped reading
				}
			}
		}
	})

	read := func() error {
		for i, err := range mpreg.Stream[int](ctx, client, "count", 3) {
			if err != nil {
				return err
			}
			fmt.Println(i) // 0, 1, 2
		}
		return nil
	}

	check(read())
	fmt.Println(mpreg.Call[[]int](ctx, client, "count", 3))
	// Output:
	// 0
	// 1
	// 2
	// [0 1 2] <nil>
}

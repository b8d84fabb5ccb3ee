package doctest_test

import (
	"fmt"
	"io"
	"iter"
	"testing/fstest"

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

func Example_guideDownload() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	files := fstest.MapFS{"report": {Data: make([]byte, 150_000)}}

	server.MustRegister("download", func(name string) iter.Seq2[[]byte, error] {
		return func(yield func([]byte, error) bool) {
			file, err := files.Open(name) // an fs.FS, so that a name cannot leave its directory
			if err != nil {
				yield(nil, err)
				return
			}
			defer file.Close()
			for {
				chunk := make([]byte, 64<<10)
				n, err := file.Read(chunk)
				if n > 0 && !yield(chunk[:n], nil) || err == io.EOF {
					return
				}
				if err != nil {
					yield(nil, err)
					return
				}
			}
		}
	})

	for chunk, err := range mpreg.Stream[[]byte](ctx, client, "download", "report") {
		fmt.Println(len(chunk), err)
	}
	// Output:
	// 65536 <nil>
	// 65536 <nil>
	// 18928 <nil>
}

package conformance_test

import (
	"context"
	"errors"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func streamStartsAtCall(c *cell) {
	const (
		fail  mpreg.Def[func(context.Context, string, string) (stream, error)] = "fail"
		count mpreg.Def[func(context.Context, int, bool) (stream, error)]      = "count"
		flood mpreg.Def[func(context.Context, string) (stream, error)]         = "flood"
	)
	client := c.goClient()
	if _, onNode := c.host.(*node); onNode { // a slow worker's error would arrive in the loop
		if _, err := fail.Bind(client)(c.ctx, c.newProbe().key, "code"); !errors.Is(err, outOfPaper) {
			c.Errorf("the call of a function that fails: got %v, want code %d", err, outOfPaper)
		}
	}

	items, err := count.Bind(client)(c.ctx, 150, false)
	testkit.Must(c, err)
	var got []any
	for item, err := range items {
		testkit.Must(c, err)
		got = append(got, item)
	}
	c.wantJSON(got, numbers(150))

	p := c.newProbe()
	items, err = flood.Bind(client)(c.ctx, p.key)
	testkit.Must(c, err)
	c.wantRuns(p, 1)
	for _, wantErr := range []bool{false, true} {
		for _, err := range items {
			if (err != nil) != wantErr {
				c.Errorf("got %v, want an error: %t", err, wantErr)
			}
			break
		}
	}
	c.wantRuns(p, 1)
}

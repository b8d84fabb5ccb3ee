package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/mpreg/mpreg"
)

// load calls functions at a loc without a pause, and prints a line when a certain node
// has run one. Each call must succeed, whatever happens to that node, until the standard
// input ends.
func load(ctx context.Context, urls, loc, node string) error {
	c := mpreg.NewClient(urls, mpreg.At(loc), mpreg.Timeout(patience))
	defer c.Close()
	stop, cancel := untilEOF(ctx)
	defer cancel()
	if _, err := c.With(mpreg.WaitForRoute()).Call(ctx, "seen"); err != nil {
		return err
	}
	used := false
	for n := 0; stop.Err() == nil; n++ {
		sum, err := mpreg.Call[int](ctx, c, "add", n, 1)
		if err != nil || sum != n+1 {
			return fmt.Errorf("call %d gave %d, %w", n, sum, err)
		}
		info, err := mpreg.Call[seen](ctx, c, "seen")
		if err != nil {
			return fmt.Errorf("call %d: %w", n, err)
		}
		if !used && info.Node == node {
			used = true
			fmt.Println("running")
		}
	}
	return nil
}

// hold calls a function that ends when its node drains, prints a line when it runs, and
// another with what it returned.
func hold(ctx context.Context, url, loc string) error {
	c := mpreg.NewClient(url, mpreg.At(loc), mpreg.WaitForRoute(), mpreg.OnEvent(func(e mpreg.Event) {
		if e.Kind == mpreg.CommandStarted {
			fmt.Println("running")
		}
	}))
	defer c.Close()
	ctx, cancel := untilEOF(ctx)
	defer cancel()
	node, err := mpreg.Call[string](ctx, c, "hold")
	if err != nil {
		return err
	}
	fmt.Println(node)
	return nil
}

// whoami prints for whom a function at loc takes who shows a token, and whether that
// one may add.
func whoami(ctx context.Context, url, loc, token string) error {
	c := mpreg.NewClient(url, mpreg.WithToken(token), mpreg.At(loc), mpreg.WaitForRoute(), mpreg.Timeout(patience))
	defer c.Close()
	var e *mpreg.Error
	info, err := mpreg.Call[seen](ctx, c, "seen")
	if errors.As(err, &e) {
		fmt.Println("refused:", e.Code.String(), e.Executed)
		return nil
	}
	if err != nil {
		return err
	}
	sum, err := mpreg.Call[int](ctx, c, "add", 1, 2)
	if errors.As(err, &e) {
		fmt.Printf("%s %v: %s: %s\n", info.Identity, info.Claims, e.Code.String(), e.Message)
		return nil
	}
	fmt.Printf("%s %v: %d\n", info.Identity, info.Claims, sum)
	return err
}

package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mpreg/mpreg"
)

// noWords is an application error code. Codes from 2000 up are reserved for
// applications.
const noWords mpreg.Code = 2001

// longest is an ordinary Go function. Callers receive its error with the code
// intact.
func longest(words []string) (string, error) {
	if len(words) == 0 {
		return "", mpreg.Errorf(noWords, "there are no words to choose from")
	}
	return slices.MaxFunc(words, func(a, b string) int { return cmp.Compare(len(a), len(b)) }), nil
}

// shoutOptions is the last parameter of shout, so its fields are keyword
// arguments. Their validate tags are checked before shout runs.
type shoutOptions struct {
	Marks int `json:"marks" validate:"gte=0,lte=3"`
}

func shout(s string, o shoutOptions) string {
	return strings.ToUpper(s) + strings.Repeat("!", o.Marks)
}

// start starts a node that serves the functions on a free port of 127.0.0.1.
// The stop function drains the node and waits for it to shut down.
func start(ctx context.Context) (node *mpreg.Server, stop func() error, err error) {
	node, err = mpreg.NewServer(mpreg.Config{Name: "quickstart"})
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx) }()
	stop = func() error {
		cancel()
		return <-served
	}

	err = errors.Join(
		node.Register("words", strings.Fields), // any Go function works, including those in the standard library
		node.Register("longest", longest),
		node.Register("shout", shout),
		node.Ready(ctx))
	if err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return node, stop, nil
}

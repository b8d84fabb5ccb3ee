package conformance_test

import (
	"strings"

	"github.com/mpreg/mpreg"
)

// This file has mistakes that only a Go program can make. Each must fail before anything runs.

func misplacedOption(c *cell) {
	client, p := c.goClient(), c.newProbe()
	for _, arg := range []any{mpreg.At("eu"), mpreg.Idempotent(), []any{1, mpreg.Idempotent()}} {
		_, err := client.Call(c.ctx, "record", p.key, arg)
		c.wantMistake(err, "call option")

		r := mpreg.NewRequest()
		r.Add("record", p.key, nil)
		r.Add("identity", arg)
		_, err = client.Do(c.ctx, r)
		c.wantMistake(err, "call option")
	}
	c.wantRuns(p, 0)
}

func misspelledPut(c *cell) {
	type letter struct {
		To greeting   `json:"to"`
		CC []greeting `json:"cc"`
	}
	client, p := c.goClient(), c.newProbe()
	put := func(place string) (got letter, err error) {
		r := mpreg.NewRequest()
		filled := r.Add("identity", letter{CC: []greeting{{}}}).Put(place, r.Add("record", p.key, nil))
		response, err := client.Do(c.ctx, r)
		if err != nil {
			return got, err
		}
		return mpreg.Get[letter](response, filled)
	}
	for _, place := range []string{"/args/0/to/title", "/args/0/cc/0/title", "/args/0/title/name"} {
		_, err := put(place)
		c.wantMistake(err, "title")
	}
	c.wantRuns(p, 0)

	got, err := put("/args/0/cc/0/name")
	if err != nil || got.CC[0].Name != "done" {
		c.Errorf("with the right name: got %+v, %v", got, err)
	}
}

// wantMistake checks that a request was rejected with a message that contains hint.
func (c *cell) wantMistake(err error, hint string) {
	c.Helper()
	got := response{Err: failureOf(err)}
	c.wantError(got, mpreg.InvalidArgument, no)
	if !strings.Contains(got.Err.Message, hint) {
		c.Errorf("the message %q does not mention %q", got.Err.Message, hint)
	}
}

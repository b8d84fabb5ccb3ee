package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// A mistake is a call that is wrong, or at the edge of a limit. An error names its limit with the value, and so shows any change.
type mistake func(ctx context.Context, c caller, t task) error

var mistakes = map[string]mistake{
	"unknown-function": callWith("missing"),
	"unknown-loc":      callWith("work", mpreg.At("zone=nowhere")),
	"unknown-node":     callWith("work", mpreg.OnNode("nobody")),
	"wrong-cluster":    callWith("work", mpreg.WithClusterID("another")),
	"too-many-args":    callWith("mpreg.peers"),
	"no-input-stream":  callWith("consume"),
	"never-a-route":    callWith("missing", mpreg.WaitForRoute(), mpreg.Timeout(3*time.Second)),
	"most-headers":     callWith("work", headers(64, 1)...),
	"too-many-headers": callWith("work", headers(65, 1)...),
	"longest-header":   callWith("work", headers(1, 8192)...),
	"too-long-header":  callWith("work", headers(1, 8193)...),

	"wrong-type": request(func(r *mpreg.Request) { r.Add("work", "text") }),
	"no-field":   request(func(r *mpreg.Request) { r.Add("echo", r.Add("echo", task{}).Field("Missing")) }),
	"not-a-list": request(func(r *mpreg.Request) { r.Add("echo", r.Add("echo", 1).Each()) }),
	"no-shards":  request(func(r *mpreg.Request) { r.Add("work", task{}).AtEach("shard=*").RequireShards(1) }),
	"too-many-elements": request(func(r *mpreg.Request) {
		r.Add("echo", r.Add("echo", make([]int, 250_001)).Each())
	}),

	"http-unknown-function":  post("/call/missing", "[]"),
	"http-unknown-route":     post("/calls", "[]"),
	"http-unknown-parameter": post("/call/echo?timout=1s", `[""]`),
	"http-wrong-type":        post("/call/work", `["text"]`),
	"http-malformed":         post("/call/work", "[{"),
	"http-too-deep":          post("/call/echo", strings.Repeat("[", 20_000)+strings.Repeat("]", 20_000)),
	"http-timeout":           post("/call/work?timeout=1s", `[{"Delay": 2000000000}]`),
	"http-short-pause":       pauseBody(8 * time.Second),
	"http-long-pause":        pauseBody(12 * time.Second),
	"http-too-many-commands": post("/run", `{"cmds": [`+strings.Repeat(`{"name": "a", "fun": "echo"},`, 10_000)+`{}]}`),
}

// makeMistake makes each mistake in turn, and names it in the error.
func makeMistake(ctx context.Context, c caller, t task) error {
	name := names(mistakes)[t.Turn%len(mistakes)]
	if err := mistakes[name](ctx, c, t); err != nil {
		return fmt.Errorf("%s:%s", name, describeFailure(err))
	}
	return nil
}

func callWith(function string, options ...mpreg.CallOption) mistake {
	return func(ctx context.Context, c caller, t task) error {
		_, err := c.client.With(options...).Call(ctx, function, t)
		return err
	}
}

func headers(n, size int) (options []mpreg.CallOption) {
	for i := range n {
		options = append(options, mpreg.Header("h"+strconv.Itoa(i), strings.Repeat("x", size)))
	}
	return options
}

func request(build func(*mpreg.Request)) mistake {
	return func(ctx context.Context, c caller, _ task) error {
		r := mpreg.NewRequest()
		build(r)
		_, err := c.client.Do(ctx, r)
		return err
	}
}

func post(path, body string) mistake {
	return func(ctx context.Context, c caller, _ task) error {
		_, err := c.post(ctx, path, strings.NewReader(body))
		return err
	}
}

// pauseBody makes a call whose body pauses in the middle.
func pauseBody(d time.Duration) mistake {
	return func(ctx context.Context, c caller, _ task) error {
		_, err := c.post(ctx, "/call/echo", io.MultiReader(strings.NewReader(`["`), pause(d), strings.NewReader(`"]`)))
		return err
	}
}

// A pause is a reader that takes time, and has no data.
type pause time.Duration

func (p pause) Read([]byte) (int, error) {
	sleep(time.Duration(p))
	return 0, io.EOF
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

// A caller is a program that is connected to one node.
type caller struct {
	report *report
	client *mpreg.Client
	http   *http.Client
	url    string        // the node's HTTP URL
	nodes  int           // in the cluster
	pause  time.Duration // after each item of a stream
}

// errWrongResult means that a call has succeeded, but with another result than its function's.
var errWrongResult = errors.New("wrong result")

// checkSize returns err, or else an error if a result has the wrong size.
func checkSize(got, want int, err error) error {
	if err == nil && got != want {
		return errWrongResult
	}
	return err
}

func call(ctx context.Context, c caller, t task) error {
	result, err := workDef.Bind(c.client)(ctx, t)
	return checkSize(len(result), t.Size, err)
}

func stream(ctx context.Context, c caller, t task) error {
	size := 0
	for item, err := range streamDef.Bind(c.client)(ctx, t) {
		if err != nil {
			return err
		}
		if size == 0 {
			c.report.firstItem(t.ID)
		}
		size += len(item)
		sleep(c.pause)
	}
	return checkSize(size, t.Items*t.Size, nil)
}

func inputStream(ctx context.Context, c caller, t task) error {
	item := t.Upload
	t.Upload = nil
	size, err := consumeDef.Bind(c.client)(ctx, t, func(yield func([]byte, error) bool) {
		for range t.Items {
			if !yield(item, nil) {
				return
			}
		}
	})
	return checkSize(size, t.Items*len(item), err)
}

// chain passes a result through two more calls.
func chain(ctx context.Context, c caller, t task) error {
	r := mpreg.NewRequest()
	last := workDef.Add(r, t)
	for range 2 {
		last = workDef.Add(r, t).Put("Upload", last)
	}
	result, err := do[[]byte](ctx, c, r, last)
	return checkSize(len(result), t.Size, err)
}

func fanOut(ctx context.Context, c caller, t task) error {
	r := mpreg.NewRequest()
	tasks := r.Add("echo", slices.Repeat([]task{t}, t.Items))
	results, err := do[[][]byte](ctx, c, r, workDef.Add(r, tasks.Each()))
	return checkSize(len(slices.Concat(results...)), t.Items*t.Size, err)
}

func do[T any](ctx context.Context, c caller, r *mpreg.Request, last *mpreg.Command) (result T, _ error) {
	response, err := c.client.Do(ctx, r)
	if err != nil {
		return result, err
	}
	return mpreg.Get[T](response, last)
}

// checkAndCall is a program that starts: it checks one of the definitions, looks at the cluster, and makes a call.
func checkAndCall(ctx context.Context, c caller, t task) error {
	checks := []func(context.Context, *mpreg.Client) error{workDef.Check, streamDef.Check, consumeDef.Check}
	if err := checks[t.ID%len(checks)](ctx, c.client); err != nil {
		return err
	}
	members, err := mpreg.Call[[]mpreg.Member](ctx, c.client, "mpreg.peers")
	if err := checkSize(len(members), c.nodes, err); err != nil {
		return err
	}
	return call(ctx, c, t)
}

func overHTTP(ctx context.Context, c caller, t task) error {
	body, err := json.Marshal([]task{t})
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+"/call/work", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+clientToken) // a node without an access file ignores it
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	var result []byte
	err = json.NewDecoder(response.Body).Decode(&result)
	return checkSize(len(result), t.Size, err)
}

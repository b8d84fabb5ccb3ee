package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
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
	token  tokenFunc     // for HTTP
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

func keyedCall(ctx context.Context, c caller, t task) error {
	c.client = c.client.With(mpreg.Key(t.Turn % 7))
	return call(ctx, c, t)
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
	result, err := c.post(ctx, "/call/work", bytes.NewReader(body))
	return checkSize(len(result), t.Size, err)
}

func (c caller) post(ctx context.Context, path string, body io.Reader) (result []byte, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+path, body)
	if err != nil {
		return nil, err
	}
	token, err := c.token(ctx)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token) // a node that requires none ignores it
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, readHTTPFailure(response)
	}
	err = json.NewDecoder(response.Body).Decode(&result)
	return result, err
}

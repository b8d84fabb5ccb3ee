package main

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
)

// storedOutcome is what a request file yields.
type storedOutcome struct {
	Results  map[string]any
	Levels   []map[string]any // the results of each
	Summary  bool             // whether there is one
	Warnings []string         // the field or command that each is about

	// Parsed has the fields that leave no trace in the results on one node, such as hedge and key, by their JSON pointers.
	Parsed map[string]any
}

func TestStoredRequests(t *testing.T) {
	eachStored(t, "testdata/stored/requests", func(t *testing.T, sample string, want storedOutcome) {
		stored := readStored(t, sample)
		ran := execute(t.Context(), string(stored), "run", "-", "-o", "json", "--url", startNode(t, registerStoredFunctions))
		if ran.status != exitOK {
			t.Fatalf("got %+v, want success", ran)
		}
		got := storedOutcome{Results: decodeExactly[map[string]any](t, []byte(ran.out))}
		if report := got.Results; report["results"] != nil {
			got.Results, got.Summary = report["results"].(map[string]any), report["summary"] != nil
			levels, _ := report["levels"].([]any)
			for _, level := range levels {
				got.Levels = append(got.Levels, level.(map[string]any)["results"].(map[string]any))
			}
		}
		for line := range strings.Lines(ran.err) {
			if i := len(got.Warnings); i < len(want.Warnings) && strings.Contains(line, want.Warnings[i]) {
				line = want.Warnings[i]
			}
			got.Warnings = append(got.Warnings, line)
		}
		if want.Parsed != nil {
			got.Parsed = make(map[string]any)
			request, err := mpreg.ParseRequest(stored)
			must(t, err)
			data, err := json.Marshal(request)
			must(t, err)
			for pointer := range want.Parsed {
				got.Parsed[pointer] = valueAtPointer(decodeExactly[any](t, data), pointer)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

// valueAtPointer returns nil if there is no such value.
func valueAtPointer(v any, pointer string) any {
	for step := range strings.SplitSeq(pointer[1:], "/") {
		list, _ := v.([]any)
		object, _ := v.(map[string]any)
		v = object[step]
		if i, err := strconv.Atoi(step); err == nil && i < len(list) {
			v = list[i]
		}
	}
	return v
}

// registerStoredFunctions registers what the samples call.
func registerStoredFunctions(register func(name string, fn any, locs ...string)) {
	for _, loc := range []string{"eu", "us", "shard=0", "shard=1"} {
		register("where", func() string { return loc }, loc)
	}
	type keywords struct {
		Greeting string `json:"greeting"`
		Name     string `json:"name"`
	}
	register("greet", func(k keywords) string { return k.Greeting + " " + k.Name })
	register("seen", func(ctx context.Context) map[string]any {
		_, deadline := ctx.Deadline()
		info := mpreg.InfoFromContext(ctx)
		return map[string]any{"deadline": deadline, "tenant": info.Headers["tenant"], "trace": info.Trace}
	})
	register("fail", func() error { return errors.New("out of order") })
	var value atomic.Int64
	register("store", value.Store)
	register("load", value.Load)

	// The cart omits its coupon, its gifts and one count, for which the samples have defaults.
	register("cart", func(user string) map[string]any {
		return map[string]any{"user": user, "items": []map[string]any{{"sku": "pen", "count": 2}, {"sku": "paper"}}}
	})
	// These return their results as exact functions do.
	register("price", func(sku string) map[string]int { return map[string]int{"result": 100 * len(sku)} })
	register("total", func(prices [2]int) map[string]int { return map[string]int{"result": prices[0] + prices[1]} })
}

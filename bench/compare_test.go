package main

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
)

func TestScenarioCells(t *testing.T) {
	load := func(calls int, used time.Duration, mallocs uint64) series {
		each := usage{CPU: used, Mallocs: mallocs}
		return series{{Calls: calls, Elapsed: time.Second, P50: time.Hour, Client: each, Server: each}}
	}
	subject := []series{load(400, time.Millisecond, 1000), {{P50: 30 * time.Microsecond}}}
	reference := []series{load(100, time.Millisecond, 600), {{P50: 20 * time.Microsecond}}}
	want := []string{"row", "8", "400 / 100", "4.00 ×", "5.00 / 20.0", "0.25 ×", "30.0 / 20.0", "1.50 ×", "5.00 / 12.0"}
	m := scenario("row", 0, 8, contender{}, contender{})
	m.results = []*result{{"mpreg", subject}, {"reference", reference}}
	if got := scenarioCells(m, m.tasks(settings{})); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestScenarioTasks(t *testing.T) {
	for callers, want := range map[int][]int{1: {1}, 8: {8, 1}} {
		var got []int
		for _, task := range scenario("row", 0, callers, contender{}, contender{}).tasks(settings{}) {
			got = append(got, task.Callers)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d callers: tasks with %v callers, want %v", callers, got, want)
		}
	}
}

func TestWrongResultsFail(t *testing.T) {
	for name, op := range map[string]operation{
		"number": yielding(triangular, func(context.Context, *mpreg.Client, int) (int, error) { return 7, nil })(nil, 3),
		"floats": floatsEcho.operation(3, func(_ context.Context, v []float32) ([]float32, error) { return v[1:], nil }),
		"order":  orderEcho.operation(3, func(context.Context, Order) (Order, error) { return newOrder(2), nil }),
	} {
		if op(t.Context()) == nil {
			t.Errorf("%s: a wrong result was accepted", name)
		}
	}
}

func TestParallel(t *testing.T) {
	const n = maxParallel + 10
	got, err := parallel(n, func(i int) (int, error) { return 2 * i, nil })
	if err != nil || len(got) != n {
		t.Fatalf("got %d results, %v; want %d", len(got), err, n)
	}
	for i, v := range got {
		if v != 2*i {
			t.Errorf("result %d is %d", i, v)
		}
	}
	boom := errors.New("boom")
	if _, err := parallel(n, func(int) (int, error) { return 0, boom }); !errors.Is(err, boom) {
		t.Errorf("got %v, want %v", err, boom)
	}
}

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
)

const (
	services         = 8
	nestingDepth     = 2
	callersOfService = 2
)

// trip is the outcome of a call of a service. A nested failure travels in the result, which keeps its origin.
type trip struct {
	Services []int // that ran, outermost first
	Failure  *failedCall
}

// failedCall describes the innermost call of a trip that failed.
type failedCall struct {
	Caller  string // the name of a node; empty for the client
	Through string // what the caller used
	Code    string
	Message string
	Started bool // the function may have run
}

func serviceName(service int) string { return fmt.Sprint("service-", service) }

// dependency returns the service that another one calls.
func dependency(service int) int { return (service + 3) % services }

// callService calls a service, which is not idempotent.
func callService(ctx context.Context, c *mpreg.Client, service, depth int, failure failedCall) trip {
	result, err := mpreg.Call[trip](ctx, c, serviceName(service), depth)
	if err == nil {
		return result
	}
	failure.Message = err.Error()
	if e := new(mpreg.Error); errors.As(err, &e) {
		failure.Code = e.Code.String()
		failure.Started = e.Executed != mpreg.ExecutedNo
	}
	return trip{Failure: &failure}
}

// serveService runs a replica of a service, which is configured by its file .env, and prints its URL. Odd services
// keep their client, as most programs do, and even ones take it from the context.
func serveService(ctx context.Context, number string) error {
	service, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return err
	}
	s, err := mpreg.NewServer(cfg, mpreg.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	if err != nil {
		return err
	}
	kept := s.Client()
	handle := func(ctx context.Context, depth int) (result trip) {
		time.Sleep(5 * time.Millisecond) // work, so that a drain finds calls that have yet to make their own
		switch {
		case depth == 0:
		case service%2 == 1:
			result = callService(ctx, kept, dependency(service), depth-1, failedCall{Caller: cfg.Name, Through: "Server.Client"})
		default:
			result = callService(ctx, mpreg.FromContext(ctx), dependency(service), depth-1, failedCall{Caller: cfg.Name, Through: "FromContext"})
		}
		result.Services = slices.Insert(result.Services, 0, service)
		return result
	}
	if err := errors.Join(s.Register(serviceName(service), handle), s.Register("seen", see)); err != nil {
		return err
	}
	return serveUntilEOF(ctx, s)
}

// traffic calls each service without a pause, through the replicas whose URLs are at its index. It prints a line once
// each has responded. When the standard input ends, it prints the number of calls and the failures as JSON.
func traffic(ctx context.Context, urls []string) error {
	stop, cancel := untilEOF(ctx)
	defer cancel()
	var report struct {
		Calls    int
		Failures []failedCall
	}
	var mu sync.Mutex
	var started, callers sync.WaitGroup
	call := func(c *mpreg.Client, service int) {
		result := callService(ctx, c, service, nestingDepth, failedCall{Through: "NewClient"})
		if want := []int{service, dependency(service), dependency(dependency(service))}; result.Failure == nil && !slices.Equal(result.Services, want) {
			fail(fmt.Errorf("a call passed the services %v, want %v", result.Services, want))
		}
		mu.Lock()
		defer mu.Unlock()
		report.Calls++
		if result.Failure != nil {
			report.Failures = append(report.Failures, *result.Failure)
		}
	}
	for service := range services {
		c := mpreg.NewClient(urls[service], mpreg.Timeout(patience))
		defer c.Close()
		for range callersOfService {
			started.Add(1)
			callers.Go(func() {
				call(c, service)
				started.Done()
				for stop.Err() == nil {
					call(c, service)
				}
			})
		}
	}
	started.Wait()
	fmt.Println("running")
	callers.Wait()
	return json.NewEncoder(os.Stdout).Encode(report)
}

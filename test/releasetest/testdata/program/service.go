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
	"github.com/mpreg/mpreg/access"
)

const (
	services         = 8
	nestingDepth     = 2
	callersOfService = 2
)

// trip is the outcome of a call of a service. A nested failure travels in the result, which keeps its origin.
type trip struct {
	Services []int  // that ran, outermost first
	Sender   string // as the outermost of them saw it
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

func restrictedName(service int) string { return fmt.Sprint("restricted-", service) }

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

// checkLimits ends the program unless the service that caller has called knew its name, and denies it another function.
func checkLimits(ctx context.Context, c *mpreg.Client, caller int, result trip) {
	if result.Failure == nil && result.Sender != serviceName(caller) {
		fail(fmt.Errorf("the sender of a call from %s was %q", serviceName(caller), result.Sender))
	}
	if _, err := c.Call(ctx, restrictedName(dependency(caller))); !errors.Is(err, mpreg.PermissionDenied) {
		fail(fmt.Errorf("a call that node_call forbids gave %v, want permission_denied", err))
	}
}

// serveService runs a replica of a service, which is configured by its file .env, and prints its URL. Odd services
// keep their client, as most programs do, and even ones take it from the context. accessFile may be empty.
func serveService(ctx context.Context, number, accessFile string) error {
	service, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	options := []mpreg.ServerOption{mpreg.WithLogger(log)}
	if accessFile != "" {
		file, err := access.Open(accessFile)
		if err != nil {
			return err
		}
		options = append(options, file.Options(log)...)
	}
	s, err := mpreg.NewServer(cfg, options...)
	if err != nil {
		return err
	}
	kept := s.Client()
	handle := func(ctx context.Context, depth int) (result trip) {
		time.Sleep(5 * time.Millisecond) // work, so that a drain finds calls that have yet to make their own
		c, through := kept, "Server.Client"
		if service%2 == 0 {
			c, through = mpreg.FromContext(ctx), "FromContext"
		}
		if depth > 0 {
			result = callService(ctx, c, dependency(service), depth-1, failedCall{Caller: cfg.Name, Through: through})
		}
		if depth > 0 && accessFile != "" {
			checkLimits(ctx, c, service, result)
		}
		result.Sender = mpreg.InfoFromContext(ctx).Sender
		result.Services = slices.Insert(result.Services, 0, service)
		return result
	}
	err = errors.Join(s.Register(serviceName(service), handle), s.Register(restrictedName(service), func() {}), s.Register("seen", see))
	if err != nil {
		return err
	}
	return serveUntilEOF(ctx, s)
}

// traffic calls each service without a pause, through the replicas whose URLs are at its index. It prints a line once
// each has responded. When the standard input ends, it prints the number of calls and the failures as JSON.
// Its file .env may name the files for TLS.
func traffic(ctx context.Context, urls []string) error {
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return err
	}
	options := []mpreg.ClientOption{mpreg.Timeout(patience)}
	if cfg.TLSCA != "" {
		withTLS, err := mpreg.TLSFromFiles(mpreg.TLSFiles{Cert: cfg.TLSCert, Key: cfg.TLSKey, CA: cfg.TLSCA})
		if err != nil {
			return err
		}
		options = append(options, withTLS)
	}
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
		c := mpreg.NewClient(urls[service], options...)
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

package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/bench/echopb"
)

// The limited function waits for as many nanoseconds as its argument says, or until it is canceled.
const (
	limitedFunction = "wait"
	limitedSlots    = 4 // calls that run at once
)

// limitedService is a connection to a server of the limited function.
type limitedService interface {
	io.Closer
	wait(ctx context.Context, d time.Duration) error
}

// limitedNode provides the function in Go.
var limitedNode = mpregNode(mpreg.Config{}, nil, func(s *mpreg.Server) error {
	wait := func(ctx context.Context, ns int64) error { return pause(ctx, time.Duration(ns)) }
	return s.Register(limitedFunction, mpreg.Func(wait, mpreg.MaxConcurrent(limitedSlots)))
})

var emptyNode = mpregNode(mpreg.Config{}, nil)

// relayNode starts a peer of the first server. The second may be a worker.
func relayNode(ctx context.Context, before []string) (string, io.Closer, error) {
	return emptyNode(ctx, before[:1])
}

type mpregLimited struct{ *mpreg.Client }

func dialMpregLimited(ctx context.Context, address string) (limitedService, error) {
	c, err := connectNode(ctx, address, cbor)
	if err != nil {
		return nil, err
	}
	// The function may be on a node that has only just joined.
	patient := mpregLimited{c.With(mpreg.WaitForRoute(), mpreg.Timeout(30*time.Second))}
	if err := patient.wait(ctx, 0); err != nil {
		return nil, closedBecause(err, c)
	}
	return mpregLimited{c}, nil
}

func (c mpregLimited) wait(ctx context.Context, d time.Duration) error {
	_, err := c.Call(ctx, limitedFunction, int64(d))
	return err
}

const limitedServiceName = "mpreg.bench.Limited"

// limitedGRPC starts a server whose handler waits for a semaphore. Its queue has one call for each slot, which is the most
// that lets all of them meet their deadline.
func limitedGRPC(ctx context.Context, _ []string) (string, io.Closer, error) {
	slots := make(chan struct{}, limitedSlots)
	admitted := semaphore.NewWeighted(2 * limitedSlots)
	return serveWait(ctx, func(ctx context.Context, d time.Duration) error {
		if !admitted.TryAcquire(1) {
			return status.Error(codes.ResourceExhausted, "the queue is full")
		}
		defer admitted.Release(1)
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			return pause(ctx, d)
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// relayGRPC starts a server that calls the first.
func relayGRPC(ctx context.Context, before []string) (string, io.Closer, error) {
	first, err := dialGRPCLimited(ctx, before[0])
	if err != nil {
		return "", nil, err
	}
	address, running, err := serveWait(ctx, first.wait)
	if err != nil {
		return "", nil, closedBecause(err, first)
	}
	return address, closers{first, running}, nil
}

func serveWait(ctx context.Context, wait func(context.Context, time.Duration) error) (string, io.Closer, error) {
	method := unaryMethod(limitedFunction, func(ctx context.Context, m *echopb.Message) (*echopb.Message, error) {
		return new(echopb.Message), wait(ctx, time.Duration(m.GetN()))
	})
	s := grpc.NewServer()
	s.RegisterService(&grpc.ServiceDesc{ServiceName: limitedServiceName, HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{method}}, nil)
	return startGRPC(ctx, s)
}

func unaryMethod(name string, f func(context.Context, *echopb.Message) (*echopb.Message, error)) grpc.MethodDesc {
	handler := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		m := new(echopb.Message)
		if err := decode(m); err != nil {
			return nil, err
		}
		return f(ctx, m)
	}
	return grpc.MethodDesc{MethodName: name, Handler: handler}
}

type grpcLimited struct{ *grpc.ClientConn }

func dialGRPCLimited(ctx context.Context, address string) (limitedService, error) {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	c := grpcLimited{conn}
	if err := c.wait(ctx, 0); err != nil { // the first call connects
		return nil, closedBecause(err, c)
	}
	return c, nil
}

func (c grpcLimited) wait(ctx context.Context, d time.Duration) error {
	err := c.Invoke(ctx, "/"+limitedServiceName+"/"+limitedFunction, &echopb.Message{N: int64(d)}, new(echopb.Message))
	if status.Code(err) == codes.ResourceExhausted {
		return fmt.Errorf("%w: %w", mpreg.ResourceExhausted, err) // as the experiments expect
	}
	return err
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg/bench/echopb"
)

// method is a unary call that mpreg and its peers all provide. A server decodes the message and encodes it again.
type method struct {
	// The message of the peers.
	build func(size int) echopb.Payload
	empty func() echopb.Payload

	// work is what a handler does before it returns. It is nil if the handler takes no context.
	work   func(context.Context) error
	blocks bool

	// The same on mpreg. The function is registered as echoFunction.
	function any
	calls    workload
}

// blockTime is how long the handler of blockingMethod waits.
const blockTime = time.Millisecond

var (
	messageMethod = method{
		build:    func(size int) echopb.Payload { return toProto(newMessage(size)) },
		empty:    func() echopb.Payload { return new(echopb.Message) },
		function: echoMessage,
		calls:    messageCalls,
	}
	contextMethod  = withWork(false, context.Context.Err)
	blockingMethod = withWork(true, func(ctx context.Context) error {
		time.Sleep(blockTime) //nolint:forbidigo // it stands for a blocking call, and must not allocate
		return ctx.Err()
	})

	// addMethod is the call of the README. The peers echo one integer.
	addMethod = method{
		build:    func(int) echopb.Payload { return new(echopb.Message) },
		empty:    messageMethod.empty,
		function: func(a, b int) int { return a + b },
		calls:    addCalls,
	}
	recordMethod = method{
		build:    func(int) echopb.Payload { return echopb.NewRecord() },
		empty:    func() echopb.Payload { return new(echopb.Record) },
		function: func(r record) record { return r },
		calls:    recordCalls,
	}
	orderMethod = method{
		build:    func(int) echopb.Payload { return echopb.NewOrder() },
		empty:    func() echopb.Payload { return new(echopb.Order) },
		function: func(_ context.Context, o *echopb.Order) (*echopb.Order, error) { return o, nil },
		calls:    orderCalls,
	}
)

// withWork returns messageMethod with a handler that takes a context.
func withWork(blocks bool, work func(context.Context) error) method {
	m := messageMethod
	m.work = work
	m.blocks = blocks
	m.function = func(ctx context.Context, in Message) (Message, error) { return in, work(ctx) }
	return m
}

// handle is the body of a peer's handler.
func (m method) handle(ctx context.Context) error {
	if m.work == nil {
		return nil
	}
	return m.work(ctx)
}

// serve is a handler for the libraries that pass it a decoder.
func (m method) serve(ctx context.Context, decode func(any) error) (any, error) {
	message := m.empty()
	if err := decode(message); err != nil {
		return nil, err
	}
	return message, m.handle(ctx)
}

var errDifferentEcho = errors.New("echo mismatch: different data")

// invoker sends a message over a peer's connection, and returns the response.
type invoker func(ctx context.Context, in echopb.Payload) (echopb.Payload, error)

// client returns the client of a peer's connection, of which it takes ownership. It compares one echo in
// full. Doing so for all would take longer than some of the calls.
func (m method) client(ctx context.Context, connection io.Closer, invoke invoker) (client, error) {
	in := m.build(echoBytes)
	out, err := invoke(ctx, in)
	if err == nil && !proto.Equal(in, out) {
		err = errDifferentEcho
	}
	if err != nil {
		return client{}, closedBecause(err, connection)
	}
	return echoClientOf(connection, func(size int) operation { return payloadCalls(m.build(size), invoke) }), nil
}

// payloadCalls returns an operation that sends in, each time with a new number.
func payloadCalls(in echopb.Payload, invoke invoker) operation {
	return numbered(func(ctx context.Context, n int64) (int64, error) {
		in.SetN(n)
		out, err := invoke(ctx, in)
		if err != nil {
			return 0, err
		}
		return out.GetN(), nil
	})
}

// callNumbers bounds the numbers of calls, so that their encodings do not grow during a run.
const callNumbers = 1_000_000

// numbered returns one caller's operation. Each call has a number that must come back, and callers start at
// different numbers: a contender that loses or mixes up answers must not count as fast.
func numbered(echo func(ctx context.Context, n int64) (int64, error)) operation {
	n := rand.Int64N(callNumbers)
	return func(ctx context.Context) error {
		n = (n + 1) % callNumbers
		got, err := echo(ctx, n)
		if err == nil && got != n {
			err = fmt.Errorf("echo mismatch: sent number %d, got %d", n, got)
		}
		return err
	}
}

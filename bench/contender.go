package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/mpreg/mpreg"
)

// contender is a way to make calls over one connection. To add one
// to the echo, write its file and add it to contenders.
type contender struct {
	name string

	// servers start in this order, each in a process of its own. The client
	// connects to the last one.
	servers []server

	// connect connects a client, which is in a process of its own too.
	connect func(ctx context.Context, address string) (client, error)

	// link lies between the first server and all other processes.
	link link
}

// server starts a server. It gets the addresses of the servers that started
// before, and returns its own. Closing ends it.
type server func(ctx context.Context, before []string) (address string, running io.Closer, err error)

// client is a connection. Closing ends it.
type client struct {
	io.Closer

	// What can be measured, by name.
	operations  map[string]sized
	experiments map[string]experiment
}

// sized returns an operation with a value of some bytes. Operations whose value
// is always the same ignore the size.
type sized func(size int) operation

// baseline is the contender that all others are compared with first, because
// every Go installation has it.
const baseline = "net/rpc"

var contenders = []contender{
	mpregEcho("mpreg cbor", echoMessage, cbor),
	mpregEcho("mpreg cbor, Typed", mpreg.Typed(echoMessage), cbor),
	mpregEcho("mpreg json", echoMessage),
	mpregText,
	mpregOptions,
	mpregRelay,
	netRPC,
	jsonRPC,
	natsMicro,
	grpcGo,
	connectGo,
	ttRPC,
	bareWebsocket,
}

// Message is the message that all contenders echo. It and its fields are
// exported for net/rpc and the codecs.
type Message struct {
	Name string
	N    int
	Data []byte
}

// newMessage returns a message with some bytes of data. They have all possible
// values: with zeros, codecs that write bytes as text, or that compress them,
// would look better than they are.
func newMessage(size int) Message {
	m := Message{Name: "benchmark", Data: make([]byte, size)}
	for i := range m.Data {
		m.Data[i] = byte(i * 37)
	}
	return m
}

func (m Message) equal(other Message) bool {
	return m.Name == other.Name && m.N == other.N && bytes.Equal(m.Data, other.Data)
}

// echoOperation is what a client of an echo offers.
const echoOperation = "echo"

// echoing returns a client that sends messages with echo.
func echoing(connection io.Closer, echo func(context.Context, Message) (Message, error)) client {
	return client{Closer: connection, operations: map[string]sized{echoOperation: func(size int) operation { return echoed(size, echo) }}}
}

// echoed returns an operation that sends a message and checks the echo. Each
// call has a number of its own: a contender that loses or mixes up answers must
// not count as fast.
func echoed(size int, echo func(context.Context, Message) (Message, error)) operation {
	var last atomic.Uint32
	message := newMessage(size)
	return func(ctx context.Context) error {
		want := message
		want.N = int(last.Add(1) % 1e6)
		got, err := echo(ctx, want)
		if err == nil && !got.equal(want) {
			err = fmt.Errorf("echo mismatch: sent %q, %d; got %q, %d, or different data", want.Name, want.N, got.Name, got.N)
		}
		return err
	}
}

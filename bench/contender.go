package main

import (
	"bytes"
	"context"
	"io"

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

	// unshared is set if a connection carries one call at a time, so that each caller needs its own.
	unshared bool

	// program is the build of this program that runs the processes. It is empty for this one.
	program string
}

func (c contender) named(name string) contender {
	c.name = name
	return c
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

// sized returns one caller's operation, with a value of some bytes. Operations whose
// value is always the same ignore the size.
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
	mpregReplicas,
	netRPC.contender(messageMethod),
	jsonRPC,
	natsMicro,
	grpcGo.contender(messageMethod),
	grpcTuned.contender(messageMethod),
	connectGo,
	ttRPC.contender(messageMethod),
	dRPC.contender(messageMethod),
	limit.contender(messageMethod),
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

// echoClientOf returns a client whose only operation is an echo.
func echoClientOf(connection io.Closer, echo sized) client {
	return client{Closer: connection, operations: map[string]sized{echoOperation: echo}}
}

// echoing returns a client that sends messages with echo.
func echoing(connection io.Closer, echo func(context.Context, Message) (Message, error)) client {
	return echoClientOf(connection, func(size int) operation { return echoed(size, echo) })
}

// echoed returns one caller's operation, which sends a message and checks the echo.
func echoed(size int, echo func(context.Context, Message) (Message, error)) operation {
	m := newMessage(size)
	return numbered(func(ctx context.Context, n int64) (int64, error) {
		m.N = int(n)
		got, err := echo(ctx, m)
		if err == nil && !got.equal(m) {
			err = errDifferentEcho
		}
		return int64(got.N), err
	})
}

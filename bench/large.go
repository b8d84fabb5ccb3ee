package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
)

// The operations of contenders that transfer large values.
const (
	sendOperation  = "send"  // a value → its length
	fetchOperation = "fetch" // a length → a value
	smallOperation = "small" // a few bytes both ways
)

// maxMessage is the message size limit of contenders that transfer large values.
const maxMessage = 101 << 20

// bareWebsocket transfers bytes without names, errors, deadlines or limits.
const bareWebsocket = "bare gorilla/websocket"

var transfers = []contender{
	{name: "mpreg cbor", servers: []server{transferNode}, connect: transferClient},
	{name: "mpreg cbor, relayed", servers: []server{transferNode, mpregNode(large, nil)}, connect: transferClient},
	{name: bareWebsocket, servers: []server{serveWebsocket(answerTransfer)}, connect: connectBare},
}

// largeValue touches every page of the value. Untouched pages would all map to one
// zero page.
func largeValue(size int) []byte {
	data := make([]byte, size)
	for i := 0; i < size; i += os.Getpagesize() {
		data[i] = 1
	}
	return data
}

var (
	large        = mpreg.Config{MaxMessageBytes: maxMessage}
	transferNode = mpregNode(large, nil, func(s *mpreg.Server) error {
		return errors.Join(
			s.Register(sendOperation, func(data []byte) int { return len(data) }),
			s.Register(fetchOperation, largeValue),
			s.Register(smallOperation, func(n int) int { return n }))
	})
)

func transferClient(ctx context.Context, address string) (client, error) {
	c, err := connectNode(ctx, address, cbor, mpreg.WithMaxMessageBytes(maxMessage))
	if err != nil {
		return client{}, err
	}
	return client{Closer: c, operations: map[string]sized{
		sendOperation: func(size int) operation {
			data := largeValue(size)
			return func(ctx context.Context) error {
				n, err := mpreg.Call[int](ctx, c, sendOperation, data)
				return arrived(n, size, err)
			}
		},
		fetchOperation: func(size int) operation {
			return func(ctx context.Context) error {
				data, err := mpreg.Call[[]byte](ctx, c, fetchOperation, size)
				return arrived(len(data), size, err)
			}
		},
		smallOperation: func(int) operation {
			return func(ctx context.Context) error {
				n, err := mpreg.Call[int](ctx, c, smallOperation, 42)
				return arrived(n, 42, err)
			}
		},
	}}, nil
}

// arrived returns an error if not all bytes have arrived.
func arrived(bytes, of int, err error) error {
	if err == nil && bytes != of {
		err = fmt.Errorf("received %d of %d bytes", bytes, of)
	}
	return err
}

// bareHeader is the size of the call number and the length that precede the data.
// A request holds the length of the desired response, and a response that of the
// request.
const bareHeader = 16

func answerTransfer(request []byte) []byte {
	if len(request) < bareHeader {
		return nil // the client ends the connection
	}
	answer := largeValue(max(bareHeader, int(binary.LittleEndian.Uint64(request[8:]))))
	copy(answer, request[:8])
	binary.LittleEndian.PutUint64(answer[8:], uint64(len(request)))
	return answer
}

func readBare(answer []byte) (number uint64, _ []byte, _ error) {
	if len(answer) < bareHeader {
		return 0, nil, errors.New("the message is too short")
	}
	return binary.LittleEndian.Uint64(answer), answer, nil
}

func connectBare(ctx context.Context, address string) (client, error) {
	e, err := openExchange(ctx, address, websocket.BinaryMessage, readBare)
	if err != nil {
		return client{}, err
	}
	transfer := func(up, down int) operation {
		data := largeValue(up)
		binary.LittleEndian.PutUint64(data[8:], uint64(down))
		return func(context.Context) error {
			answer, err := e.call(func(number uint64) ([]byte, error) {
				binary.LittleEndian.PutUint64(data, number) // only one caller uses data
				return data, nil
			})
			if err != nil {
				return err
			}
			return errors.Join(arrived(int(binary.LittleEndian.Uint64(answer[8:])), up, nil), arrived(len(answer), down, nil))
		}
	}
	return client{Closer: e, operations: map[string]sized{
		sendOperation:  func(size int) operation { return transfer(max(size, bareHeader), bareHeader) },
		fetchOperation: func(size int) operation { return transfer(bareHeader, max(size, bareHeader)) },
		smallOperation: func(int) operation { return transfer(bareHeader, bareHeader) },
	}}, nil
}

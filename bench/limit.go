package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"sync"

	"github.com/mpreg/mpreg/bench/echopb"
)

// limit is not a library, but the least that a multiplexed RPC can do: a length and an ID before each message,
// and batched writes. It has no method names, errors, deadlines, cancellation or flow control.
var limit = peer{name: "limit", serve: serveLimit, dial: dialLimit}

// frameHeader is the size of a message's length and ID.
const frameHeader = 8

// serveLimit answers on the goroutine that reads, unless the handler blocks.
func serveLimit(ctx context.Context, m method) (string, io.Closer, error) {
	return accept(ctx, func(conn net.Conn) {
		var handlers sync.WaitGroup
		defer handlers.Wait()
		out := &batcher{conn: conn}
		readFrames(conn, m, func(id uint32, message echopb.Payload, more bool) {
			if m.blocks {
				handlers.Go(func() {
					_ = m.handle(context.Background()) // only a context can fail it
					out.add(id, message)
					out.flush(true)
				})
				return
			}
			out.add(id, message)
			if !more {
				out.flush(false)
			}
		})
	})
}

// readFrames passes each message to handle until the connection ends, and says whether more input is waiting.
func readFrames(conn net.Conn, m method, handle func(id uint32, message echopb.Payload, more bool)) {
	r := bufio.NewReaderSize(conn, 16<<10)
	for {
		header, err := r.Peek(frameHeader)
		if err != nil {
			return
		}
		size := frameHeader + int(binary.LittleEndian.Uint32(header))
		id := binary.LittleEndian.Uint32(header[4:])
		if size > r.Size() {
			r = bufio.NewReaderSize(r, 2*size)
		}
		frame, err := r.Peek(size)
		if err != nil {
			return
		}
		message := m.empty()
		if message.ParseWire(frame[frameHeader:]) != nil {
			return
		}
		_, _ = r.Discard(size) // the bytes are buffered
		handle(id, message, r.Buffered() > 0)
	}
}

// batcher writes the frames of concurrent senders together.
type batcher struct {
	conn net.Conn

	mu            sync.Mutex
	queued, spare []byte
	flushing      bool
}

func (b *batcher) add(id uint32, message echopb.Payload) {
	b.mu.Lock()
	defer b.mu.Unlock()
	start := len(b.queued)
	b.queued = binary.LittleEndian.AppendUint64(b.queued, uint64(id)<<32)
	b.queued = message.AppendWire(b.queued)
	binary.LittleEndian.PutUint32(b.queued[start:], uint32(len(b.queued)-start-frameHeader))
}

// flush writes the queue, unless another sender is doing so. If others are likely to send, it lets them go first.
func (b *batcher) flush(others bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.flushing {
		return
	}
	b.flushing = true
	for len(b.queued) > 0 {
		if others {
			b.mu.Unlock()
			runtime.Gosched()
			b.mu.Lock()
		}
		batch := b.queued
		b.queued = b.spare[:0]
		b.mu.Unlock()
		_, _ = b.conn.Write(batch) // the reader notices a lost connection
		b.mu.Lock()
		b.spare = batch
	}
	b.flushing = false
}

// limitClient matches responses with calls.
type limitClient struct {
	out     batcher
	reading sync.WaitGroup

	mu      sync.Mutex
	replies []chan echopb.Payload // by ID; closed when the connection ends
	free    []uint32              // IDs that no call uses
	lost    bool
}

func dialLimit(ctx context.Context, address string, m method) (invoker, io.Closer, error) {
	conn, err := dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	c := &limitClient{out: batcher{conn: conn}}
	c.reading.Go(func() {
		readFrames(conn, m, c.deliver)
		c.failCalls()
	})
	return c.invoke, c, nil
}

func (c *limitClient) invoke(_ context.Context, in echopb.Payload) (echopb.Payload, error) {
	id, reply, others := c.reserve()
	if reply == nil {
		return nil, net.ErrClosed
	}
	defer c.release(id)
	c.out.add(id, in)
	c.out.flush(others)
	out, ok := <-reply
	if !ok {
		return nil, net.ErrClosed
	}
	return out, nil
}

// reserve returns an unused ID, and whether other calls are in progress. reply is nil if the connection has ended.
func (c *limitClient) reserve() (id uint32, reply <-chan echopb.Payload, others bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lost {
		return 0, nil, false
	}
	if len(c.free) == 0 {
		c.free = append(c.free, uint32(len(c.replies)))
		c.replies = append(c.replies, make(chan echopb.Payload, 1))
	}
	id = c.free[len(c.free)-1]
	c.free = c.free[:len(c.free)-1]
	return id, c.replies[id], len(c.replies)-len(c.free) > 1
}

func (c *limitClient) release(id uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free = append(c.free, id)
}

func (c *limitClient) deliver(id uint32, message echopb.Payload, _ bool) {
	c.mu.Lock()
	reply := c.replies[id]
	c.mu.Unlock()
	reply <- message
}

func (c *limitClient) failCalls() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost = true
	for _, reply := range c.replies {
		close(reply)
	}
}

// Close ends the connection.
func (c *limitClient) Close() error {
	err := c.out.conn.Close()
	c.reading.Wait()
	return err
}

package main

import (
	"context"
	"errors"
	"io"
	"iter"
	"time"

	"github.com/mpreg/mpreg"
)

var (
	mpregCBORService = serviceContender("mpreg cbor", dialMpreg(cbor), serviceNode)
	mpregJSONService = serviceContender("mpreg json", dialMpreg(), serviceNode)
	mpregTwoNodes    = serviceContender("mpreg, two nodes", dialMpreg(cbor), serviceNode, lengthNode)
)

var serviceNode = mpregNode(mpreg.Config{}, nil, registerService)

func registerService(s *mpreg.Server) error {
	return errors.Join(
		registerEcho(s),
		s.Register("vector", func(v vector) vector { return v }),
		s.Register("lookUp", func(m Message) Message {
			awaitMiss(m.N)
			return m
		}),
		s.Register("fetch", largeValue),
		s.Register("download", feed.items),
		s.Register("upload", countItems),
		s.Register("echoStream", func(items iter.Seq2[Message, error]) iter.Seq2[Message, error] { return items }))
}

var lengthNode = mpregNode(mpreg.Config{}, nil, func(s *mpreg.Server) error {
	return s.Register("length", func(data []byte) int { return len(data) })
})

type mpregService struct{ *mpreg.Client }

func dialMpreg(opts ...mpreg.ClientOption) dialService {
	return func(ctx context.Context, address string) (service, error) {
		c, err := connectNode(ctx, address, opts...)
		if err != nil {
			return nil, err
		}
		// The function may be on a node that has only just joined.
		patient := c.With(mpreg.WaitForRoute(), mpreg.Timeout(30*time.Second))
		if _, err := patient.Call(ctx, "fetch", 0); err != nil {
			return nil, closedBecause(err, c)
		}
		return mpregService{c}, nil
	}
}

func (s mpregService) echo(ctx context.Context, m Message) (Message, error) {
	return mpreg.Call[Message](ctx, s.Client, echoFunction, m)
}

func (s mpregService) echoFloats(ctx context.Context, values []float32) ([]float32, error) {
	response, err := mpreg.Call[vector](ctx, s.Client, "vector", vector{values})
	return response.Values, err
}

func (s mpregService) lookUp(ctx context.Context, m Message) (Message, error) {
	return mpreg.Call[Message](ctx, s.Client, "lookUp", m)
}

func (s mpregService) fetch(ctx context.Context, size int) ([]byte, error) {
	return mpreg.Call[[]byte](ctx, s.Client, "fetch", size)
}

func (s mpregService) fetchOnServer(ctx context.Context, size int) (int, error) {
	r := mpreg.NewRequest()
	value := r.Add("fetch", size)
	return resultOf[int](ctx, s.Client, r, r.Add("length", value))
}

func (s mpregService) download(ctx context.Context, f feed) iter.Seq2[Message, error] {
	return mpreg.Stream[Message](ctx, s.Client, "download", f)
}

func (s mpregService) upload(ctx context.Context, f feed) (int, error) {
	return mpreg.Call[int](ctx, s.Client, "upload", f.Bytes, f.items())
}

func (s mpregService) echoStream(ctx context.Context) (func(context.Context, Message) (Message, error), func(), error) {
	requests := make(chan Message, 1)
	var input iter.Seq[Message] = func(yield func(Message) bool) {
		for m := range requests {
			if !yield(m) {
				return
			}
		}
	}
	next, stopResponses := iter.Pull2(mpreg.Stream[Message](ctx, s.Client, "echoStream", input))
	echo := func(_ context.Context, m Message) (Message, error) {
		requests <- m
		response, err, ok := next()
		if !ok {
			return Message{}, io.ErrUnexpectedEOF
		}
		return response, err
	}
	stop := func() {
		close(requests)
		stopResponses()
	}
	return echo, stop, nil
}

func (s mpregService) echoFeed(ctx context.Context, f feed) (int, error) {
	return countItems(f.Bytes, mpreg.Stream[Message](ctx, s.Client, "echoStream", f.items()))
}

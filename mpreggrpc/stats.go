package mpreggrpc

import (
	"context"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/protobuf/proto"
)

// callStats reports one call to stats handlers. A nil *callStats has none.
type callStats struct {
	ctx      context.Context
	handlers []stats.Handler
	begin    stats.Begin
}

// beginStats tells the handlers about a call, and returns the context that they have tagged.
func beginStats(ctx context.Context, handlers []stats.Handler, path string, begin stats.Begin) (context.Context, *callStats) {
	if len(handlers) == 0 {
		return ctx, nil
	}
	for _, h := range handlers {
		ctx = h.TagRPC(ctx, &stats.RPCTagInfo{FullMethodName: path, FailFast: begin.FailFast})
	}
	s := &callStats{ctx: ctx, handlers: handlers, begin: begin}
	s.begin.BeginTime = time.Now()
	s.report(&s.begin)
	return ctx, s
}

func (s *callStats) report(event stats.RPCStats) {
	for _, h := range s.handlers {
		h.HandleRPC(s.ctx, event)
	}
}

func (s *callStats) sent(message any) {
	if s != nil {
		n := sizeOf(message)
		s.report(&stats.OutPayload{Client: s.begin.Client, Payload: message, Length: n, CompressedLength: n, WireLength: n, SentTime: time.Now()})
	}
}

func (s *callStats) received(message any) {
	if s != nil {
		n := sizeOf(message)
		s.report(&stats.InPayload{Client: s.begin.Client, Payload: message, Length: n, CompressedLength: n, WireLength: n, RecvTime: time.Now()})
	}
}

func (s *callStats) end(err error, trailer metadata.MD) {
	if s != nil {
		s.report(&stats.End{Client: s.begin.Client, BeginTime: s.begin.BeginTime, EndTime: time.Now(), Error: err, Trailer: trailer})
	}
}

// sizeOf returns the size of a message's wire format, or 0 if x is none.
func sizeOf(x any) int {
	m, err := asMessage(x)
	if err != nil {
		return 0
	}
	return proto.Size(m)
}

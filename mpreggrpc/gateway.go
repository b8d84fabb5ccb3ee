package mpreggrpc

import (
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
)

// Gateway returns an option for [grpc.NewServer] that relays the calls of all services that the gRPC server
// lacks to the cluster of server. It takes the place of a [grpc.UnknownServiceHandler], so the gRPC server's stream
// interceptors see these calls, and its unary interceptors do not.
//
// The gateway acts for each caller as [mpreg.Server.ClientFor] does. The metadata "authorization: Bearer TOKEN" or a client
// certificate identifies the caller, and the node's access rules apply. They do not cover the gRPC server's own
// services. Metadata can route a call, as with a [Conn].
//
// Unless the gRPC server has its own reflection service, the gateway provides one. It lists the cluster's services whose
// generated code is part of this program. Calls do not need that code.
func Gateway(server *mpreg.Server) grpc.ServerOption {
	g := &gateway{server: server}
	return grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error { return toStatus(g.serve(stream)) })
}

type gateway struct {
	server  *mpreg.Server
	methods describedMethods
}

func (g *gateway) serve(stream grpc.ServerStream) error {
	ctx := stream.Context()
	path, _ := grpc.MethodFromServerStream(stream)
	md, _ := metadata.FromIncomingContext(ctx)
	client, err := g.server.ClientFor(httpRequest(ctx, path, md))
	if err != nil {
		return err
	}
	if serve := reflectionHandlers[path]; serve != nil {
		return serveReflection(client, stream, serve)
	}
	m := linkedMethod(path)
	if m == nil {
		if m, err = g.methods.find(ctx, g.server.Client(), path); err != nil {
			return err
		}
	}
	opts, err := appendMetadata([]mpreg.CallOption{useBinary, reuseItems}, md)
	if err != nil {
		return err
	}
	err = relay(stream, m, &clientCall{path: path, client: client.With(opts...)})
	if m.unknown && errors.Is(err, mpreg.InvalidArgument) {
		return status.Errorf(codes.Unimplemented,
			"the gateway lacks the generated code of %s, and no Go service describes it: import its package in the gateway", path)
	}
	return err
}

// httpRequest returns the HTTP/2 request that an RPC is, as far as authentication needs it. It omits the
// host and the origin, which a node checks to keep out web pages: those cannot speak gRPC.
func httpRequest(ctx context.Context, path string, md metadata.MD) *http.Request {
	r := http.Request{Method: http.MethodPost, Host: "localhost", URL: &url.URL{Path: path}, Header: make(http.Header, len(md))}
	for key, values := range md {
		if key != "origin" && !strings.HasPrefix(key, ":") {
			r.Header[http.CanonicalHeaderKey(key)] = values
		}
	}
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		r.RemoteAddr = p.Addr.String()
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok {
			r.TLS = &info.State
		}
	}
	return r.WithContext(ctx)
}

// relay makes a call with the requests of stream, and sends its responses there.
func relay(stream grpc.ServerStream, m *method, call *clientCall) error {
	var arg any = requestsOf(stream, m)
	if !m.clientStreams {
		request := m.request.New().Interface()
		if err := stream.RecvMsg(request); err != nil {
			return err
		}
		arg = request
	}
	defer func() { stream.SetTrailer(call.trailer) }()
	sendHeader := func() { _ = stream.SendHeader(call.header) } // if the stream is broken, its context ends the call
	return call.receive(stream.Context(), arg, sendHeader, func(v mpreg.Value) error {
		response := m.response.New().Interface()
		if err := decodeResponse(v, response); err != nil {
			return err
		}
		return stream.SendMsg(response)
	})
}

// requestsOf returns the requests of stream as an input stream. If that breaks, the handler gets an error,
// and not the end of its input.
func requestsOf(stream grpc.ServerStream, m *method) iter.Seq2[any, error] {
	return func(yield func(any, error) bool) {
		for {
			request := m.request.New().Interface()
			err := stream.RecvMsg(request)
			if err == io.EOF || !yield(request, err) || err != nil { //nolint:errorlint // gRPC returns it unwrapped
				return
			}
		}
	}
}

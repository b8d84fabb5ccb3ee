package main

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg/mpreggrpc"
)

// grpc returns a server and a proxy with the features of p.
func (p production) grpc(name string) contender {
	serve := func(ctx context.Context, before []string) (string, io.Closer, error) {
		spans := newRecorder()
		o, err := p.grpcOptions(spans)
		if err != nil {
			return "", nil, closedBecause(err, spans)
		}
		observer := newCallObserver()
		o.server = append(o.server, grpc.UnaryInterceptor(observer.unary), grpc.StreamInterceptor(observer.stream))
		start := o.serveProxy
		if len(before) == 0 {
			start = o.serve
		}
		address, serving, err := start(ctx, before)
		if err != nil {
			return "", nil, closedBecause(err, spans)
		}
		return address, closers{spans, serving}, nil
	}
	return serviceContender(name, p.dialGRPC, slices.Repeat([]server{serve}, 2)...)
}

// grpcTLS returns the options for TLS at both ends.
func grpcTLS() (grpcOptions, error) {
	config, err := tlsConfig()
	if err != nil {
		return grpcOptions{}, err
	}
	return grpcOptions{
		server: []grpc.ServerOption{grpc.Creds(credentials.NewTLS(config))},
		client: []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(config))},
	}, nil
}

// grpcOptions returns those for TLS and traces.
func (p production) grpcOptions(spans recorder) (grpcOptions, error) {
	o, err := grpcTLS()
	if err != nil {
		return grpcOptions{}, err
	}
	if p.traces {
		sampler := sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(0.01)))
		provider := otelgrpc.WithTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans), sampler))
		propagator := otelgrpc.WithPropagators(propagation.TraceContext{})
		o.server = append(o.server, grpc.StatsHandler(otelgrpc.NewServerHandler(provider, propagator)))
		o.client = append(o.client, grpc.WithStatsHandler(otelgrpc.NewClientHandler(provider, propagator)))
	}
	return o, nil
}

func (p production) dialGRPC(ctx context.Context, address string) (service, error) {
	return dialTraced(func(token string, spans recorder) (service, error) {
		o, err := p.grpcOptions(spans)
		if err != nil {
			return nil, err
		}
		o.client = append(o.client, grpc.WithPerRPCCredentials(bearer{"authorization": "Bearer " + token}))
		return o.dial(ctx, address)
	})
}

func (p production) gateway(ctx context.Context, before []string) (string, io.Closer, error) {
	o, err := production{}.grpcOptions(recorder{})
	if err != nil {
		return "", nil, err
	}
	n, running, err := p.start(ctx, before)
	if err != nil {
		return "", nil, err
	}
	address, serving, err := startGRPC(ctx, grpc.NewServer(append(o.server, mpreggrpc.Gateway(n.Server))...))
	if err != nil {
		return "", nil, closedBecause(err, running)
	}
	return address, append(running, serving), nil
}

// bearer is the metadata of each call.
type bearer map[string]string

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return b, nil
}
func (bearer) RequireTransportSecurity() bool { return true }

// A callObserver checks and measures the calls of a gRPC server. Like mpreg, it verifies each token only once.
type callObserver struct {
	expiries  sync.Map // by token
	durations *prometheus.HistogramVec
}

func newCallObserver() *callObserver {
	return &callObserver{durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "seconds"}, []string{"method", "code"})}
}

func (o *callObserver) unary(ctx context.Context, in any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (out any, err error) {
	err = o.observe(ctx, info.FullMethod, func() error {
		out, err = next(ctx, in)
		return err
	})
	return out, err
}

func (o *callObserver) stream(impl any, s grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return o.observe(s.Context(), info.FullMethod, func() error { return next(impl, s) })
}

func (o *callObserver) observe(ctx context.Context, method string, call func() error) error {
	start := time.Now()
	err := o.verify(strings.TrimPrefix(strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), ""), "Bearer "), start)
	if err == nil {
		err = call()
	}
	o.durations.WithLabelValues(method, status.Code(err).String()).Observe(time.Since(start).Seconds())
	return err
}

func (o *callObserver) verify(token string, now time.Time) error {
	known, _ := o.expiries.Load(token)
	if expiry, _ := known.(time.Time); now.Before(expiry) {
		return nil
	}
	key, err := signingKey()
	if err != nil {
		return err
	}
	var claims jwt.RegisteredClaims
	if _, err := jwt.ParseWithClaims(token, &claims, func(*jwt.Token) (any, error) { return key.Public(), nil }, jwt.WithExpirationRequired()); err != nil {
		return err
	}
	o.expiries.Store(token, claims.ExpiresAt.Time)
	return nil
}

package main

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/bench/echopb"
	"github.com/mpreg/mpreg/mpreggrpc"
)

// production says whether a contender has traces, besides TLS, a JWT and metrics.
type production struct{ traces bool }

var productionSection = versus("production",
	"An echo of 100 B over two hops, with TLS, a JWT and metrics on both sides. grpc-go's middle process is a proxy:",
	[]match{
		unaryCalls("gRPC client and gateway",
			serviceContender("mpreg gateway", production{}.dialGRPC, production{}.node, production{}.gateway), manyCallers).
			against(production{}.grpc("grpc-go")),
		unaryCalls("with a deadline and 1% tracing",
			serviceContender("mpreg", production{true}.dial, slices.Repeat([]server{production{true}.node}, 2)...), manyCallers).
			against(production{true}.grpc("traced grpc-go")).with(func(t *task) { t.Timeout = time.Minute }),
	})

const productionAccess = `jwt = {issuer = "https://bench.invalid", audience = "bench", keys = "key.pem"}
caller = [{name = "app", claims = {sub = "app"}, call = ["*"]}, {name = "nodes", token = "sha256:%x", node = true}]`

// signingKey is fixed, so that all processes have it. It protects nothing.
func signingKey() (*ecdsa.PrivateKey, error) {
	return ecdsa.ParseRawPrivateKey(elliptic.P256(), bytes.Repeat([]byte{1}, 32))
}

func newJWT() (string, error) {
	key, err := signingKey()
	if err != nil {
		return "", err
	}
	claims := jwt.MapClaims{"iss": "https://bench.invalid", "aud": "bench", "sub": "app", "exp": time.Now().Add(24 * time.Hour).Unix()}
	return jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(key)
}

// jwtRules writes an access file for newJWT to dir, and opens it.
func jwtRules(dir string) (*access.File, error) {
	key, err := signingKey()
	if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	for name, content := range map[string][]byte{
		"key.pem":     pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}),
		"access.toml": fmt.Appendf(nil, productionAccess, sha256.Sum256([]byte(nodeToken))),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return nil, err
		}
	}
	return access.Open(filepath.Join(dir, "access.toml"))
}

// start starts a node, which has the functions if it is the first.
func (p production) start(ctx context.Context, before []string) (*node, closers, error) {
	dir, err := os.MkdirTemp("", "bench")
	if err != nil {
		return nil, nil, err
	}
	spans := newRecorder()
	running := closers{closing(func() error { return os.RemoveAll(dir) }), spans}
	rules, err := jwtRules(dir)
	if err != nil {
		return nil, nil, closedBecause(err, running)
	}
	config, err := tlsConfig()
	if err != nil {
		return nil, nil, closedBecause(err, running)
	}
	opts := append(rules.Options(logger), mpreg.WithToken(nodeToken), mpreg.WithTLS(config), mpreg.WithTracer(p.tracer(spans)))
	n, err := startNode(ctx, mpreg.Config{Peers: before}, opts, withMetrics, func(s *mpreg.Server) error {
		if len(before) > 0 {
			return nil
		}
		echopb.RegisterNetworkServer(mpreggrpc.Registrar{Server: s}, networkServer{})
		return registerService(s)
	})
	if err != nil {
		return nil, nil, closedBecause(err, running)
	}
	running = append(running, n)
	if err := await(ctx, n.probeReadiness); err != nil {
		return nil, nil, closedBecause(err, running)
	}
	return n, running, nil
}

func (p production) tracer(spans recorder) mpreg.Tracer {
	if p.traces {
		return oneInHundred(spans)
	}
	return nil
}

func (p production) node(ctx context.Context, before []string) (string, io.Closer, error) {
	n, running, err := p.start(ctx, before)
	if err != nil {
		return "", nil, err
	}
	return n.URL(), running, nil
}

func (p production) dial(ctx context.Context, address string) (service, error) {
	config, err := tlsConfig()
	if err != nil {
		return nil, err
	}
	return dialTraced(func(token string, spans recorder) (service, error) {
		return dialMpreg(mpreg.WithTLS(config), mpreg.WithToken(token), mpreg.WithTracer(p.tracer(spans)))(ctx, address)
	})
}

// dialTraced calls dial with a JWT, and a recorder that is closed with the service.
func dialTraced(dial func(token string, spans recorder) (service, error)) (service, error) {
	token, err := newJWT()
	if err != nil {
		return nil, err
	}
	spans := newRecorder()
	s, err := dial(token, spans)
	if err != nil {
		return nil, closedBecause(err, spans)
	}
	return tracedService{s, spans}, nil
}

type tracedService struct {
	service
	spans recorder
}

func (s tracedService) Close() error { return closers{s.spans, s.service}.Close() }

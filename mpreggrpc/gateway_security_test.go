package mpreggrpc_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpreggrpc"
)

// A visitor is a caller of a gateway.
type visitor struct {
	name     string
	from     net.Addr // nil for that of bufconn
	cert     *tls.Certificate
	metadata []string
	served   bool
}

// A disguisedListener gives its connections the remote address from.
type disguisedListener struct {
	net.Listener
	from net.Addr
}

func (l disguisedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil || l.from == nil {
		return conn, err
	}
	return disguisedConn{conn, l.from}, nil
}

type disguisedConn struct {
	net.Conn
	from net.Addr
}

func (c disguisedConn) RemoteAddr() net.Addr { return c.from }

// dial connects in memory to a new gateway for s. If v has a certificate, the gateway uses the configuration serverTLS.
func (v visitor) dial(t *testing.T, s *mpreg.Server, serverTLS *tls.Config) *grpc.ClientConn {
	serverCreds, clientCreds := insecure.NewCredentials(), insecure.NewCredentials()
	if v.cert != nil {
		serverCreds = credentials.NewTLS(serverTLS)
		clientCreds = credentials.NewTLS(&tls.Config{RootCAs: serverTLS.ClientCAs, Certificates: []tls.Certificate{*v.cert}})
	}
	listener := bufconn.Listen(64 << 10)
	gateway := grpc.NewServer(mpreggrpc.Gateway(s), grpc.Creds(serverCreds), grpc.WaitForHandlers(true))
	go gateway.Serve(disguisedListener{listener, v.from})
	t.Cleanup(gateway.Stop)
	conn, err := grpc.NewClient("passthrough:///gateway", grpc.WithTransportCredentials(clientCreds),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// TestGatewayServesNoStranger takes each security setting of a node. The gateway's gRPC server also trusts a partner's CA.
func TestGatewayServesNoStranger(t *testing.T) {
	ca, partner := testkit.NewCA(t), testkit.NewCA(t)
	ops := x509.Certificate{Subject: pkix.Name{CommonName: "ops"}}
	ours, theirs := new(ca.Sign(ops)), new(partner.Sign(ops))
	both := ca.Trusted().RootCAs
	partnerPEM, err := os.ReadFile(partner.File)
	must(t, err)
	both.AppendCertsFromPEM(partnerPEM)
	gatewayTLS := &tls.Config{
		Certificates: []tls.Certificate{ca.Sign(x509.Certificate{DNSNames: []string{"gateway"}})},
		ClientCAs:    both, ClientAuth: tls.VerifyClientCertIfGiven,
	}
	certFile, keyFile := ca.Issue("node")
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	must(t, err)
	nodeTLS := func(auth tls.ClientAuthType, cas *x509.CertPool) mpreg.ServerOption {
		return mpreg.WithTLS(&tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: auth, ClientCAs: cas})
	}
	// Like an access file, it relies on the node to verify certificates.
	authenticator := mpreg.WithAuthenticator(func(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if c.Token == "" && c.TLS != nil && len(c.TLS.VerifiedChains) > 0 {
			return mpreg.Identity{Name: c.TLS.VerifiedChains[0][0].Subject.CommonName}, nil
		}
		return mpreg.TokenHolder(mpreg.Identity{Name: "ann"}, annsToken)(ctx, c)
	})

	tcp := func(address string) net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)) }
	local, remote := tcp("127.0.0.1:5000"), tcp("192.0.2.1:5000")
	token := []string{"authorization", "Bearer " + annsToken}
	byToken := []visitor{
		{name: "token", from: remote, metadata: token, served: true},
		{name: "wrong token", from: local, metadata: []string{"authorization", "Bearer wrong"}},
		{name: "no token", from: local},
		{name: "no token, in memory"},
		{name: "certificate that only the gateway trusts", from: remote, cert: ours},
	}
	byCertificate := []visitor{
		{name: "certificate", from: remote, cert: ours, served: true},
		{name: "certificate and the service's password", from: remote, cert: ours, metadata: []string{"authorization", "Basic YTpi"}, served: true},
		{name: "partner's certificate", from: remote, cert: theirs},
		{name: "no certificate", from: local},
	}
	for name, row := range map[string]struct {
		cfg      mpreg.Config
		opts     []mpreg.ServerOption
		visitors []visitor
	}{
		"no authentication": {visitors: []visitor{
			{name: "loopback", from: local, served: true},
			{name: "IPv6 loopback", from: tcp("[::1]:5000"), served: true},
			{name: "in memory", served: true},
			{name: "Unix socket", from: &net.UnixAddr{Net: "unix", Name: "@"}, served: true},
			{name: "Unix socket named like an address", from: &net.UnixAddr{Net: "unix", Name: remote.String()}, served: true},
			{name: "other machine", from: remote},
			{name: "other machine with a token", from: remote, metadata: token},
			{name: "other machine with a certificate", from: remote, cert: theirs},
			{name: "other machine that claims loopback", from: remote, metadata: []string{"x-forwarded-for", "127.0.0.1"}},
			{name: "x-forwarded-for", from: local, metadata: []string{"x-forwarded-for", "192.0.2.1"}},
			{name: "forwarded", from: local, metadata: []string{"forwarded", "for=192.0.2.1"}},
			{name: "proxy on a Unix socket", from: &net.UnixAddr{Net: "unix"}, metadata: []string{"x-forwarded-for", "192.0.2.1"}},
		}},
		"Insecure":  {cfg: mpreg.Config{Insecure: true}, visitors: []visitor{{name: "other machine", from: remote, served: true}}},
		"WithToken": {opts: []mpreg.ServerOption{mpreg.WithToken(annsToken)}, visitors: byToken},
		"WithTokenFunc": {
			opts:     []mpreg.ServerOption{mpreg.WithTokenFunc(func(context.Context) (string, error) { return annsToken, nil })},
			visitors: byToken,
		},
		"authenticator": {opts: []mpreg.ServerOption{authenticator}, visitors: byToken},
		"TLSClientCA": {
			cfg: mpreg.Config{TLSCert: certFile, TLSKey: keyFile, TLSClientCA: ca.File},
			visitors: slices.Concat(byCertificate, []visitor{
				{name: "certificate and the service's token", from: remote, cert: ours, metadata: []string{"authorization", "Bearer own"}, served: true},
			}),
		},
		"TLSClientCA and authenticator": {
			cfg:  mpreg.Config{TLSCert: certFile, TLSKey: keyFile, TLSClientCA: ca.File},
			opts: []mpreg.ServerOption{authenticator}, visitors: byCertificate,
		},
		"WithClientCAs": {
			opts:     []mpreg.ServerOption{nodeTLS(tls.RequestClientCert, nil), mpreg.WithClientCAs(ca.Trusted().RootCAs), authenticator},
			visitors: slices.Concat(byCertificate, byToken[:1]),
		},
		"WithTLS": {opts: []mpreg.ServerOption{nodeTLS(tls.RequireAndVerifyClientCert, ca.Trusted().RootCAs)}, visitors: byCertificate},
		"WithTLS and authenticator": {
			opts: []mpreg.ServerOption{nodeTLS(tls.RequireAndVerifyClientCert, ca.Trusted().RootCAs), authenticator},
			visitors: []visitor{
				{name: "certificate and token", from: remote, cert: ours, metadata: token, served: true},
				{name: "partner's certificate and token", from: remote, cert: theirs, metadata: token},
				{name: "only a token", from: remote, metadata: token},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			seen := make(chan sighting, 1)
			s := nodetest.Serve(t, row.cfg, row.opts...)
			pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: s}, witness(seen))
			for _, v := range row.visitors {
				conn := v.dial(t, s, gatewayTLS)
				ctx := metadata.AppendToOutgoingContext(t.Context(), v.metadata...)
				wantErr := func(what string, err error) {
					code := status.Code(err)
					if rejected := code == codes.Unauthenticated || code == codes.PermissionDenied; v.served && err != nil || !v.served && !rejected {
						t.Errorf("%s, %s: got %v, want served=%t", v.name, what, err, v.served)
					}
				}
				_, err := listServices(ctx, conn)
				wantErr("reflection", err)
				want := metadata.Pairs(v.metadata...)["authorization"]
				if slices.Equal(v.metadata, token) {
					want = nil
				}
				for what, call := range map[string]func(context.Context, pb.TestServiceClient) error{"unary": callUnary, "stream": callStream} {
					wantErr(what, call(ctx, pb.NewTestServiceClient(conn)))
					select {
					case got := <-seen:
						if !v.served || !slices.Equal(got.metadata["authorization"], want) {
							t.Errorf("%s, %s: the handler ran with the authorization %q", v.name, what, got.metadata["authorization"])
						}
					default:
					}
				}
			}
		})
	}
}

package doctest_test

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http/httptest"

	"github.com/mpreg/mpreg"
)

func Example_strangers() {
	trusted := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	defer trusted.Close()
	certificates, token, cfg := trusted.TLS.Certificates, "secret", mpreg.Config{}

	server, err := mpreg.NewServer(cfg,
		mpreg.WithTLS(&tls.Config{Certificates: certificates}),
		mpreg.WithToken(token), // what this node shows to its peers
		mpreg.WithAuthenticator(func(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			if subtle.ConstantTimeCompare([]byte(c.Token), []byte(token)) == 0 {
				return mpreg.Identity{}, errors.New("not our token")
			}
			return mpreg.Identity{Name: "ops", Node: true}, nil
		}),
		mpreg.WithAuthorizer(func(ctx context.Context, call *mpreg.Invocation) error {
			if caller := mpreg.InfoFromContext(ctx).Identity.Name; caller != "ops" {
				return fmt.Errorf("%s is not for %q", call.Function, caller)
			}
			return nil
		}),
	)

	check(err)
	ctx, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx) }()
	check(server.Ready(ctx))
	roots := x509.NewCertPool()
	roots.AddCert(trusted.Certificate())
	for _, shown := range []string{token, "another"} {
		client := mpreg.NewClient(server.URL(), quiet, mpreg.WithToken(shown), mpreg.WithTLS(&tls.Config{RootCAs: roots}))
		v, err := client.Call(ctx, "echo", 1)
		fmt.Println(v, errors.Is(err, mpreg.Unauthenticated))
		check(client.Close())
	}
	stop()
	fmt.Println(<-served)
	// Output:
	// 1 false
	// null true
	// <nil>
}

package doctest_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
)

// inDirWith changes to a temporary directory that holds files, and returns a function that undoes it.
func inDirWith(files map[string]string) (restore func()) {
	before, err := os.Getwd()
	check(err)
	dir, err := os.MkdirTemp("", "")
	check(err)
	check(os.Chdir(dir))
	for name, text := range files {
		check(os.WriteFile(name, []byte(text), 0o600))
	}
	return func() {
		check(os.Chdir(before))
		check(os.RemoveAll(dir))
	}
}

// clusterSecrets returns the files of a secured node. The certificate is self-signed, for 127.0.0.1.
func clusterSecrets() map[string]string {
	source := httptest.NewTLSServer(nil)
	defer source.Close()
	key, err := x509.MarshalPKCS8PrivateKey(source.TLS.Certificates[0].PrivateKey)
	check(err)
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: source.Certificate().Raw}))
	return map[string]string{
		"ca.pem":        certificate,
		"node.pem":      certificate,
		"node-key.pem":  string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		"cluster.token": "a-long-random-token\n",
	}
}

// runUntilStopped serves a node until stop is called.
func runUntilStopped(server *mpreg.Server) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx) }()
	check(server.Ready(ctx))
	return func() {
		cancel()
		check(<-served)
	}
}

// tryCall calls a function with a new client, and returns its name followed by "ok" or the error code.
func tryCall(url, function string, opts ...mpreg.ClientOption) string {
	client := mpreg.NewClient(url, append(opts, quiet)...)
	defer client.Close()
	_, err := client.Call(context.Background(), function, 1)
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		return function + " " + e.Code.String()
	}
	check(err)
	return function + " ok"
}

func securedClient(url string) (*mpreg.Client, error) {
	ca, err := mpreg.TLSFromFiles(mpreg.TLSFiles{CA: "ca.pem"})
	if err != nil {
		return nil, err
	}
	token, err := mpreg.TokenFromFile("cluster.token")
	if err != nil {
		return nil, err
	}
	return mpreg.NewClient(url, ca, token), nil
}

func Example_tlsAndToken() {
	defer inDirWith(clusterSecrets())()

	server, err := mpreg.NewServer(mpreg.Config{
		TLSCert:   "node.pem",
		TLSKey:    "node-key.pem",
		TLSCA:     "ca.pem",        // verifies the nodes that this one dials
		TokenFile: "cluster.token", // presented to peers, and required of every caller

		StrictSecurity: true, // refuses to start if a protection is not in effect
	})

	check(err)
	defer runUntilStopped(server)()
	client, err := securedClient(server.URL())
	check(err)
	defer client.Close()
	fmt.Println(mpreg.Call[string](context.Background(), client, "echo", "hi"))

	ca, err := mpreg.TLSFromFiles(mpreg.TLSFiles{CA: "ca.pem"})
	check(err)
	fmt.Println(tryCall(server.URL(), "echo", ca, mpreg.WithToken("wrong")))
	// Output:
	// hi <nil>
	// echo unauthenticated
}

func Example_customAuthenticator() {
	cfg, nodeToken := mpreg.Config{}, "node-token"
	lookUpSession := func(_ context.Context, token string) (string, error) {
		if token != "session-1" {
			return "", errors.New("unknown session")
		}
		return "billing", nil
	}

	nodes := mpreg.TokenHolder(mpreg.Identity{Name: "nodes", Node: true}, nodeToken)
	users := func(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		user, err := lookUpSession(ctx, c.Token)
		return mpreg.Identity{Name: user}, err
	}
	server, err := mpreg.NewServer(cfg,
		mpreg.WithToken(nodeToken), // presented to peers
		mpreg.WithAuthenticator(mpreg.AnyOf(nodes, users)),
	)

	check(err)
	defer runUntilStopped(server)()
	for _, token := range []string{nodeToken, "session-1", "session-2"} {
		fmt.Println(tryCall(server.URL(), "echo", mpreg.WithToken(token)))
	}
	// Output:
	// echo ok
	// echo ok
	// echo unauthenticated
}

func nodeWithAccessFile(cfg mpreg.Config) (*mpreg.Server, error) {
	file, err := access.Open("access.toml")
	if err != nil {
		return nil, err
	}
	return mpreg.NewServer(cfg, file.Options(nil)...)
}

func Example_accessFile() {
	defer inDirWith(map[string]string{"access.toml": `
[[caller]]
name = "billing"
token = "sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
call = ["invoice.*", "echo"]
`})()
	server, err := nodeWithAccessFile(mpreg.Config{})
	check(err)
	check(server.Register("invoice.pay", func(int) {}))
	check(server.Register("payroll.run", func(int) {}))
	defer runUntilStopped(server)()
	fmt.Println(tryCall(server.URL(), "invoice.pay", mpreg.WithToken("test")))
	fmt.Println(tryCall(server.URL(), "payroll.run", mpreg.WithToken("test")))
	// Output:
	// invoice.pay ok
	// payroll.run permission_denied
}

func Example_customAuthorizer() {
	cfg := mpreg.Config{}
	authenticate := mpreg.AnyOf(
		mpreg.TokenHolder(mpreg.Identity{Name: "hr"}, "hr-token"),
		mpreg.TokenHolder(mpreg.Identity{Name: "billing"}, "billing-token"),
	)

	authorize := func(ctx context.Context, call *mpreg.Invocation) error {
		caller := mpreg.InfoFromContext(ctx).Identity.Name
		if slices.Contains(call.OfferLocs, "salaries") && caller != "hr" {
			return fmt.Errorf("%q may not access salaries", caller)
		}
		return nil
	}
	server, err := mpreg.NewServer(cfg, mpreg.WithAuthenticator(authenticate), mpreg.WithAuthorizer(authorize))

	check(err)
	check(server.Register("query", func(int) {}, "salaries"))
	defer runUntilStopped(server)()
	fmt.Println(tryCall(server.URL(), "query", mpreg.WithToken("hr-token")))
	fmt.Println(tryCall(server.URL(), "query", mpreg.WithToken("billing-token")))
	// Output:
	// query ok
	// query permission_denied
}

// oauthToken has the part of an oauth2.Token that the example uses, and is its own source.
type oauthToken struct{ AccessToken string }

func (t *oauthToken) Token() (*oauthToken, error) { return t, nil }

func Example_tokenFunc() {
	server, err := mpreg.NewServer(mpreg.Config{}, quiet, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "shop"}, "issued")))
	check(err)
	defer runUntilStopped(server)()
	url := server.URL()
	source := &oauthToken{"issued"}

	client := mpreg.NewClient(url, mpreg.WithTokenFunc(func(context.Context) (string, error) {
		token, err := source.Token()
		if err != nil {
			return "", err
		}
		return token.AccessToken, nil
	}))
	defer client.Close()
	fmt.Println(mpreg.Call[string](context.Background(), client, "echo", "hello"))
	// Output: hello <nil>
}

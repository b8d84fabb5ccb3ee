package mpreg_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

func secretValues() map[string]string { return map[string]string{"api-key": testkit.Secret} }

// checkPrinted prints v by value, by pointer and in other values. Nested in JSON, it is data.
func checkPrinted[T any](t *testing.T, v T) {
	t.Helper()
	name := fmt.Sprintf("%T", v)
	testkit.NoSecret(t, name, testkit.Logged(v))
	testkit.NoSecret(t, "a pointer to "+name, testkit.Logged(&v))
	testkit.NoSecret(t, "a nested "+name, testkit.Printed(struct {
		Value   T
		Pointer *T
		List    []any
	}{v, &v, []any{v}}))
}

// checkOpaque also covers unexported fields, whose methods fmt does not call.
func checkOpaque[T any](t *testing.T, v T) {
	t.Helper()
	checkPrinted(t, v)
	testkit.NoSecret(t, fmt.Sprintf("an unexported %T", v), testkit.Marshaled(struct{ v T }{v}))
}

func TestPrintedDataHidesSecrets(t *testing.T) {
	identity := mpreg.Identity{Name: "alice", Claims: secretValues()}
	checkPrinted(t, identity)
	checkPrinted(t, mpreg.Info{Identity: identity, Headers: secretValues()})
	checkPrinted(t, mpreg.Invocation{Headers: secretValues()})
	checkPrinted(t, mpreg.Credentials{Token: testkit.Secret, Headers: &http.Header{"Cookie": {testkit.Secret}}})
	if identity.Claims["api-key"] != testkit.Secret {
		t.Error("printing changed a value")
	}
}

func TestPrintedDataKeepsTheRest(t *testing.T) {
	identity := mpreg.Identity{Name: "alice", Claims: secretValues()}
	for _, c := range []struct {
		value      any
		form, want string
	}{
		{identity, "%+v", "{Name:alice Claims:map[api-key:…] Node:false"},
		{identity, "%#v", `mpreg.Identity{Name:"alice", Claims:map[string]string{"api-key":"…"}`},
		{mpreg.Info{Identity: identity}, "slog JSON", `"Identity":{"Name":"alice","Claims":{"api-key":"…"}`},
		{mpreg.Credentials{RemoteAddr: "a"}, "%+v", "{Token: RemoteAddr:a TLS:<nil> Headers:<nil>}"},
		{(*mpreg.Invocation)(nil), "%v", "<nil>"},
		{identity, "json.Marshal", testkit.Secret},
		{mpreg.Info{Headers: secretValues()}, "json.Marshal", testkit.Secret},
	} {
		if got := testkit.Marshaled(c.value)[c.form]; !strings.Contains(got, c.want) {
			t.Errorf("%T with %s: got %s, want it to contain %s", c.value, c.form, got, c.want)
		}
	}
}

// A misplaced verb makes fmt read the fields of a running node, so the node must be at rest.
func TestPrintedObjectsHideSecrets(t *testing.T) { synctest.Test(t, printedObjectsHideSecrets) }

func printedObjectsHideSecrets(t *testing.T) {
	token := mpreg.WithToken(testkit.Secret)
	header := mpreg.Header("api-key", testkit.Secret)
	authenticator := mpreg.TokenHolder(mpreg.Identity{Claims: secretValues()}, testkit.Secret)
	cluster := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{token, mpreg.WithAuthenticator(authenticator)}
	}))
	server := cluster.Node(0).Server()
	testkit.Must(t, server.Register("info", mpreg.InfoFromContext))
	client := cluster.Client(token, header, mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			checkPrinted(t, *inv)
			return next(ctx, inv)
		}
	}))
	info, err := client.Call(t.Context(), "info")
	testkit.Must(t, err)
	data, err := json.Marshal(info)
	testkit.Must(t, err)
	if strings.Count(string(data), testkit.Secret) != 2 {
		t.Errorf("a result lacks the header or the claim: %s", data)
	}

	request, err := mpreg.ParseRequest([]byte(`{"cmds":[{"name":"a","fun":"echos"}],"headers":{"a":"` + testkit.Secret + `"}}`))
	testkit.Must(t, err)
	response, err := client.Do(t.Context(), request)
	testkit.Must(t, err)
	testkit.NoSecret(t, "a request", testkit.Logged(request))
	testkit.NoSecret(t, "a request in a struct", testkit.Printed(struct{ r mpreg.Request }{*request}))

	synctest.Wait()
	checkOpaque(t, response)
	checkOpaque(t, client)
	checkOpaque(t, *client)
	checkOpaque(t, server.Client().With(header))
	checkOpaque(t, server)
	checkOpaque(t, nodetest.NewServer(t, mpreg.Config{Peers: []string{"ws://127.0.0.1:1?" + testkit.Secret}}, token))
	checkOpaque(t, []any{token, header, authenticator, server.HTTP()})
}

func TestClientHidesURLQuery(t *testing.T) {
	server := nodetest.Serve(t, mpreg.Config{})
	for name, url := range map[string]string{"live": server.URL(), "dead": "ws://127.0.0.1:" + testkit.FreePort(t)} {
		logger := slog.New(slog.NewTextHandler(secretDetector{t}, &slog.HandlerOptions{Level: slog.LevelDebug}))
		client := mpreg.NewClient(url+"?key="+testkit.Secret, mpreg.WithLogger(logger),
			mpreg.WithTracer(func(ctx context.Context, step mpreg.Step) (context.Context, func(error)) {
				checkPrinted(t, step)
				return ctx, nil
			}))
		_, err := client.Call(t.Context(), "echos")
		testkit.NoSecret(t, "the error of a "+name+" node", testkit.Logged(err))
		testkit.Must(t, client.Close())
	}
}

// secretDetector is a log output that fails the test if it receives a secret.
type secretDetector struct{ t *testing.T }

func (d secretDetector) Write(line []byte) (int, error) {
	testkit.NoSecret(d.t, "a log line", map[string]string{"slog text": string(line)})
	return len(line), nil
}

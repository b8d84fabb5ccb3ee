package access

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// A guardedNode enforces an access file. Its network is in memory, so that a test can use fake time.
type guardedNode struct {
	*mpreg.Server
	t       *testing.T
	file    *File
	network testkit.Network
	stop    func() error
}

func serveFile(t *testing.T, f *File, opts ...mpreg.ServerOption) *guardedNode {
	t.Helper()
	n := &guardedNode{t: t, file: f, network: testkit.NewNetwork("node")}
	opts = append(opts, mpreg.WithListener(n.network["node"]))
	n.Server = nodetest.NewServer(t, mpreg.Config{}, append(f.Options(testkit.Quiet), opts...)...)
	n.stop = nodetest.Run(t, n.Server)
	return n
}

// serveWithProvider starts a node that discovers the keys of fake.
func serveWithProvider(t *testing.T, fake *fakeProvider) *guardedNode {
	t.Helper()
	f, err := Open(file(t, fake.accessFile("")))
	testkit.Must(t, err)
	fake.intercept(f.source.Latest(testkit.Quiet).jwt.remote().provider)
	return serveFile(t, f)
}

func (n *guardedNode) connect(token string) *mpreg.Client {
	return nodetest.Connect(n.t, n.URL(), mpreg.WithToken(token), mpreg.WithDialer(n.network.Dial))
}

// callWebsocket calls echo on a new connection.
func (n *guardedNode) callWebsocket(token string) error {
	client := n.connect(token)
	defer client.Close()
	_, err := client.Call(n.t.Context(), "echo", 1)
	return err
}

// callHTTP calls echo and returns the status.
func (n *guardedNode) callHTTP(token string) int {
	request := httptest.NewRequest(http.MethodPost, "http://node/call/echo", strings.NewReader("1"))
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	transport := http.Transport{DialContext: n.network.Dial}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		n.t.Error(err)
		return 0
	}
	defer response.Body.Close()
	io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

package releasetest_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// node is a process that serves.
type node struct {
	*process
	name, url string
	transport http.RoundTripper // nil unless requests need TLS
}

// settings are what a node is told besides its name.
type settings struct {
	peers   []*node
	locs    string // besides its name, with a comma in front
	cluster string
	token   string
	ca      string // a file of CAs to trust
	open    bool   // it has the token, and no authenticator
	strict  bool
	weight  string
}

// serve starts a node of a version. Its name is also a loc of all its functions, so
// that calls can be meant for it.
func serve(t *testing.T, v *version, name string, s settings) *node {
	t.Helper()
	env := fmt.Sprintf("# as operators write it\nMPREG_PORT=0\nexport MPREG_NAME=%q\nMPREG_RESOURCES=%s%s\n", name, name, s.locs)
	if len(s.peers) > 0 {
		env += "MPREG_PEERS='" + urls(s.peers...) + "'\n"
	}
	if s.cluster != "" {
		env += "MPREG_CLUSTER_ID=" + s.cluster + " # not the default\n"
	}
	if s.ca != "" {
		env += "MPREG_TLS_CA='" + s.ca + "'\n"
	}
	if s.weight != "" {
		env += "MPREG_WEIGHT=" + s.weight + "\n"
	}
	if s.strict {
		env += "MPREG_STRICT_SECURITY=true\n"
	}
	args := []string{"node"}
	if s.token != "" {
		args = append(args, s.token)
	}
	if s.open {
		args = append(args, "open")
	}
	return listening(start(t, env, v.program, args...), name)
}

// serveCommand starts a node with "mpreg serve".
func serveCommand(t *testing.T, v *version, name string, flags ...string) *node {
	t.Helper()
	args := append([]string{"serve", "--port=0", "--name", name, "--resources", name}, flags...)
	return listening(start(t, "", v.command, args...), name)
}

// awaitRoutes waits until n can route calls to each of the others.
func (n *node) awaitRoutes(others ...*node) {
	n.t.Helper()
	for _, other := range others {
		n.mustDo(request{route: "POST /call/seen?wait=true&at=" + other.name})
	}
}

// listening waits for the URL that a process prints when it serves.
func listening(p *process, name string) *node {
	p.t.Helper()
	p.name = name
	url := p.line()
	if !strings.HasPrefix(url, "ws://127.0.0.1:") && !strings.HasPrefix(url, "wss://127.0.0.1:") {
		p.t.Fatalf("%s says %q, want its URL", name, url)
	}
	return &node{process: p, name: name, url: url}
}

// urls lists where nodes are, as clients and nodes are told.
func urls(nodes ...*node) string {
	list := make([]string, len(nodes))
	for i, n := range nodes {
		list[i] = n.url
	}
	return strings.Join(list, ",")
}

// leave drains a node, which must end well.
func (n *node) leave() {
	n.t.Helper()
	n.drain()
	n.rest()
}

package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// contender is a way to keep a cluster's membership and catalogs. To add one,
// write its file and add it to contenders.
type contender struct {
	name string

	// helpers is how many goroutines a node has only because it is measured.
	helpers int

	// open returns a cluster in which no node runs yet.
	open func(*network, *viewTable) cluster
}

// cluster is the nodes of a contender, one on each host of its network. They
// record on the view table what they learn of each other.
type cluster interface {
	// start runs a node with its catalog. It returns when the node is reachable
	// and has been told of the first seeds nodes, which run already. It returns
	// the version of the node's catalog.
	start(ctx context.Context, node int) (version uint64, err error)

	// offer adds a function to a node's catalog, and returns its new version.
	offer(node int, o offer) (version uint64, err error)

	// leave stops a node in an orderly way.
	leave(ctx context.Context, node int) error

	// kill releases a node after its host was killed. It does not wait.
	kill(node int)

	// close ends all nodes after their hosts were killed, and waits until they
	// have ended.
	close() error
}

// seeds is the number of nodes that a new node is told of.
const seeds = 2

// contenders has mpreg first, because it is compared with the others.
var contenders = []contender{mpregContender, memberlistContender}

// nodeName and nodeNumber translate between a node's number and its name.
func nodeName(node int) string { return "node-" + strconv.Itoa(node) }

func nodeNumber(name string) (int, error) {
	digits, ok := strings.CutPrefix(name, "node-")
	node, err := strconv.Atoi(digits)
	if !ok || err != nil {
		return 0, fmt.Errorf("%q is not the name of a node", name)
	}
	return node, nil
}

// Each node offers this many functions, each on one of this many datasets.
const (
	offersPerNode = 250
	datasets      = 10
)

// offer is an entry of a node's catalog.
type offer struct{ function, loc string }

// catalogOf returns what a node offers at the start. All nodes offer the same
// functions, as is usual in a cluster, but on different datasets.
func catalogOf(node int) []offer {
	offers := make([]offer, offersPerNode)
	for i := range offers {
		offers[i] = offer{fmt.Sprintf("team%02d.function%03d", i/25, i), fmt.Sprintf("dataset-%d", (i+node)%datasets)}
	}
	return offers
}

// text returns the catalog as plain text. Memberlist carries it in this form,
// and the traffic of a start is compared with its size.
func text(offers []offer) string {
	var b strings.Builder
	for _, o := range offers {
		b.WriteString(o.function + " " + o.loc + "\n")
	}
	return b.String()
}

// idealBytes returns the bytes that it takes to send each node's catalog to
// each other node once.
func idealBytes(nodes int) float64 {
	return float64(nodes*(nodes-1)) * float64(len(text(catalogOf(0))))
}

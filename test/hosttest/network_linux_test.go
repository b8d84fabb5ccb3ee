package hosttest_test

import (
	"fmt"
	"sync/atomic"
	"testing"
)

// half is one half of a network's switch.
type half string

const (
	west half = "west"
	east half = "east"
)

// The addresses are those that are set aside for examples (RFC 5737): 192.0.2.0/24
// is the network, and 198.51.100.0/24 what each gateway has behind it.
const (
	hostAddress    = "192.0.2."
	noAddress      = hostAddress + "200" // no host has it: a dial to it gets no answer
	gatewayAddress = "198.51.100.1"
	privateAddress = "198.51.100.2"
)

// network is an Ethernet without any way out. If a method fails, the test does.
type network struct {
	t         *testing.T
	prefix    string // the beginning of its namespaces' names
	switcher  string // the switch's namespace
	hosts     int
	directory string // the working directory of programs, which is empty
}

var networks atomic.Int32

// newNetwork builds a network, or skips the test. The network is removed when
// the test ends. Its switch has two halves, each a bridge, joined by a trunk.
func newNetwork(t *testing.T) *network {
	t.Helper()
	require(t)
	n := &network{t: t, prefix: fmt.Sprintf("%s%d-", prefix(), networks.Add(1)), directory: t.TempDir()}
	n.switcher = n.namespace("switch")
	n.ip(n.switcher,
		"link add name west type bridge",
		"link add name east type bridge",
		"link set dev west up",
		"link set dev east up",
		"link add name trunk-west type veth peer name trunk-east",
		"link set dev trunk-west master west up",
		"link set dev trunk-east master east up",
	)
	return n
}

func (n *network) ip(namespace string, lines ...string) {
	n.t.Helper()
	if err := ip(namespace, lines...); err != nil {
		n.t.Fatal(err)
	}
}

func (n *network) namespace(name string) string {
	n.t.Helper()
	name = n.prefix + name
	n.ip("", "netns add "+name)
	n.t.Cleanup(func() { remove(name) })
	n.ip(name, "link set dev lo up")
	return name
}

// cut separates the halves of the switch: frames between them are lost.
func (n *network) cut() { n.t.Helper(); n.ip(n.switcher, "link set dev trunk-west down") }

// join ends a cut.
func (n *network) join() { n.t.Helper(); n.ip(n.switcher, "link set dev trunk-west up") }

// host is a machine in a network.
type host struct {
	t         *testing.T
	net       *network
	name      string
	namespace string
	address   string

	gateway     *host    // nil if other hosts can reach the address
	translation *process // the address translation on the gateway
}

// host plugs a new host into a half of the switch. The port of the switch has
// the same name, which has at most 15 bytes.
func (n *network) host(name string, at half) *host {
	n.t.Helper()
	n.hosts++
	h := &host{t: n.t, net: n, name: name, address: fmt.Sprint(hostAddress, n.hosts)}
	h.namespace = n.namespace(name)
	n.ip(n.switcher,
		fmt.Sprintf("link add name %s type veth peer name eth0 netns %s", name, h.namespace),
		fmt.Sprintf("link set dev %s master %s up", name, at),
	)
	n.ip(h.namespace,
		fmt.Sprintf("address add %s/24 dev eth0", h.address),
		"link set dev eth0 up",
	)
	return h
}

// unplug pulls the host's cable out of the switch.
func (h *host) unplug() { h.t.Helper(); h.net.ip(h.net.switcher, "link set dev "+h.name+" down") }

// plug puts the host's cable back.
func (h *host) plug() { h.t.Helper(); h.net.ip(h.net.switcher, "link set dev "+h.name+" up") }

// separate loses all packets between two hosts, in both directions, and leaves
// their other paths intact. Each host sends them to a hardware address that
// nobody has. With a pulled cable ARP would fail too, and the kernel would
// report the other host as unreachable.
func (h *host) separate(other *host) {
	h.t.Helper()
	const nobody = " lladdr 02:00:00:00:00:00 nud permanent dev eth0"
	h.net.ip(h.namespace, "neighbor replace "+other.address+nobody)
	h.net.ip(other.namespace, "neighbor replace "+h.address+nobody)
}

// reunite ends a separation.
func (h *host) reunite(other *host) {
	h.t.Helper()
	h.net.ip(h.namespace, "neighbor delete "+other.address+" dev eth0")
	h.net.ip(other.namespace, "neighbor delete "+h.address+" dev eth0")
}

// behindNAT returns a new host behind its own gateway. Its private address is
// the same as that of other such hosts. Connections that it opens to the hosts'
// port come from the gateway's address. No other host has a route to it.
//
// By a route, the gateway treats everything that comes from inside as its own.
// A relay on it accepts each connection in the name of the host that it is
// meant for. A packet filter would do the same, but this needs none.
func (n *network) behindNAT(name string, at half) *host {
	n.t.Helper()
	gateway := n.host(name+"-gw", at)
	h := &host{t: n.t, net: n, name: name, address: privateAddress, namespace: n.namespace(name), gateway: gateway}
	n.ip(gateway.namespace,
		"link add name inside type veth peer name eth0 netns "+h.namespace,
		"address add "+gatewayAddress+"/24 dev inside",
		"link set dev inside up",
		"rule add iif inside lookup 100",
		"route add local "+hostAddress+"0/24 dev lo table 100",
	)
	n.ip(h.namespace,
		"address add "+privateAddress+"/24 dev eth0",
		"link set dev eth0 up",
		"route add default via "+gatewayAddress,
	)
	h.startGateway()
	return h
}

func (h *host) startGateway() {
	h.t.Helper()
	h.translation = h.gateway.start("relay", relay{Listen: "0.0.0.0:" + port, Device: "inside"}.text())
}

// restartGateway makes the host's gateway forget all connections.
func (h *host) restartGateway() {
	h.t.Helper()
	h.translation.kill()
	h.startGateway()
}

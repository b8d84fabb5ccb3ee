// Package hosttest tests clusters that span several hosts. It contains only tests.
//
// Each test builds a network from network namespaces: two Ethernet switches joined by a
// trunk, hosts attached to them, and hosts with private addresses behind gateways. Each host
// runs the mpreg binary, and the tests query nodes through the CLI. This covers what
// in-memory tests cannot: an unplugged host that sends no reset, TCP retransmission and
// backoff, unassigned addresses, and nodes that cannot be dialed.
//
// The tests of short outages need their own functions and a slow link. Their hosts run the
// test binary, which embeds a node or a client through the public API.
//
// The networks are isolated. The tests do not touch the machine's own network.
//
// The tests need Linux, root and the ip command of iproute2. The kernel must support network
// namespaces, veth, bridges and policy routing; no packet filter or netem is needed. If a
// requirement is missing, the tests are skipped and print the reason to standard error,
// which go test shows only with -v. Set MPREG_TEST_HOSTS=require to fail instead.
//
// Namespaces are named mpreg-PID-TEST-HOST and are removed when a test ends. If a run is
// killed, the next run removes its namespaces and their processes.
package hosttest

// Package hosttest tests clusters of several hosts. It has only tests.
//
// Each test builds its own network out of network namespaces. It has an
// Ethernet switch whose two halves are joined by a trunk, hosts with their own
// addresses that are plugged into the switch, and hosts with private addresses
// behind gateways. Each host runs the mpreg binary, and the tests ask a node
// what it knows with the same command line that users have. Tests in memory
// can't show what is real here: a host with a pulled cable does not even answer
// with a reset, TCP repeats and backs off, an address may belong to no host,
// and a node may be one that no other node can dial.
//
// The networks have no way out, and the tests do not touch the machine's own
// network: no other program can see anything of them.
//
// The tests need Linux, root, and ip of iproute2. The kernel needs network
// namespaces, veth, bridge and policy routing, but no packet filter and no
// netem. If something is missing, the tests are skipped, and say on standard
// error what it is. As for every package that does not fail, go test shows this
// only with -v. With MPREG_TEST_HOSTS=require in the environment the tests fail
// instead.
//
// Namespaces are named mpreg-PID-TEST-HOST, and removed when a test ends. If a
// run was killed, the next run removes its namespaces and their processes.
package hosttest

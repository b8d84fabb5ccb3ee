package mpregtest

import (
	"time"

	"github.com/mpreg/mpreg"
)

// An Option configures a [Cluster]. Repeated options accumulate unless noted otherwise.
type Option func(*options)

type options struct {
	setups  []func(int, *mpreg.Server) error
	configs []func(int, *mpreg.Config)
	servers []func(int) []mpreg.ServerOption
	seeds   int // number of seed nodes; all if not positive
	latency time.Duration
	noWait  bool
}

// Setup calls f to register the functions of node i before it starts serving. As in a real
// program, f runs on every start, including [Node.Restart]. An error fails the test.
func Setup(f func(i int, s *mpreg.Server) error) Option {
	return func(o *options) { o.setups = append(o.setups, f) }
}

// Config calls f to modify the configuration of node i on every start. Name and Peers are
// already set. Host and Port have no effect.
func Config(f func(i int, cfg *mpreg.Config)) Option {
	return func(o *options) { o.configs = append(o.configs, f) }
}

// ServerOptions calls f to obtain the options of node i on every start. The node always uses
// the in-memory listener and dialer, so the options must not include [mpreg.WithMount]. Nodes
// with [mpreg.WithTLS] listen at wss://node-0 and so on; use [Config] to set their peers to
// such URLs.
func ServerOptions(f func(i int) []mpreg.ServerOption) Option {
	return func(o *options) { o.servers = append(o.servers, f) }
}

// Seeds uses only the first n nodes as peers, through which the nodes discover each other. With
// Seeds(1), node-0 has no peers and is the only peer of all the others. By default, or if n is
// 0 or negative, each node has all the others as peers. The last Seeds option wins.
//
//	c := mpregtest.NewCluster(t, 20, mpregtest.Seeds(2))
func Seeds(n int) Option {
	return func(o *options) { o.seeds = n }
}

// Latency sets the one-way latency of all connections, including those of clients. Data and
// connection closes arrive after d, and a dial takes twice as long. The connections of a killed
// node still break immediately. By default, or if d is not positive, there is no latency. The
// last Latency option wins.
func Latency(d time.Duration) Option {
	return func(o *options) { o.latency = d }
}

// NoWait makes [NewCluster] return as soon as the nodes are serving. Use it for nodes that
// cannot converge because [Config] gives them no peers or different cluster IDs, for which
// [Cluster.WaitConverged] would fail.
func NoWait() Option {
	return func(o *options) { o.noWait = true }
}

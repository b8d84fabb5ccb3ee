package main

import (
	"log/slog"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/test/compare/simnet"
)

const (
	providerName = "provider"
	providerLoc  = "zone=a"
)

// A cluster has a gateway, and a provider with the functions of one value. It runs until the process ends.
type cluster struct {
	network *simnet.Network
	clients map[string]*mpreg.Client // by the path of their calls
}

func newCluster(t *testing.T, v value) *cluster {
	c := &cluster{network: simnet.New(simnet.Path{})}
	gateway := c.startNode(t, mpreg.Config{Name: "gateway"})
	provider := c.startNode(t, mpreg.Config{Name: providerName, Resources: []string{providerLoc}, Peers: []string{"ws://gateway"}})
	if err := v.register(provider); err != nil {
		t.Fatal(err)
	}
	time.Sleep(10 * time.Second) //nolint:forbidigo // the time is fake, and the nodes need it to meet

	dial := mpreg.WithDialer(c.network.Join("client").Dial)
	c.clients = map[string]*mpreg.Client{
		"in-process": provider.Client(),
		"service":    gateway.Client(),
		"direct":     mpreg.NewClient("ws://"+providerName, dial, quiet),
		"forwarded":  mpreg.NewClient("ws://gateway", dial, quiet),
	}
	return c
}

var quiet = mpreg.WithLogger(slog.New(slog.DiscardHandler))

func (c *cluster) startNode(t *testing.T, config mpreg.Config) *mpreg.Server {
	host := c.network.Join(config.Name)
	server, err := mpreg.NewServer(config, quiet, mpreg.WithListener(host), mpreg.WithDialer(host.Dial))
	if err != nil {
		t.Fatal(err)
	}
	go func() { t.Errorf("%s has stopped: %v", config.Name, server.Serve(t.Context())) }()
	return server
}

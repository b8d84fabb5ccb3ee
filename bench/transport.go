package main

import (
	"context"

	"github.com/mpreg/mpreg"
)

var transportSection = compare("transport",
	"Small JSON calls from a node's own process. Each pair is subject / reference:",
	[]match{
		scenario("in process vs socket", smallValue, manyCallers, contender{connect: connectInProcess}, plainCluster.run(directCall)),
	})

// connectInProcess starts a node in the client's process.
func connectInProcess(ctx context.Context, _ string) (client, error) {
	n, running, err := plainCluster.start(ctx, mpreg.Config{Name: clusterNodes[0]}, registerWorkloads)
	if err != nil {
		return client{}, err
	}
	c := n.Client()
	return scenarioClient(running, func(size int) operation { return directCall(c, size) }), nil
}

package cluster

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// syntheticPeers feeds a member table with gossip about nodes that do not exist. Its clock stands still.
type syntheticPeers struct {
	*Cluster
	t testing.TB
}

// The gossip comes from the node informant, and all nodes have this incarnation.
const (
	informant       = "informant"
	peerIncarnation = 1000
)

func newSyntheticPeers(t testing.TB) syntheticPeers {
	c := newTestCluster(t)
	c.node.Log = slog.New(slog.DiscardHandler)
	c.setNetwork(new(fakeNetwork))
	c.timer = time.AfterFunc(time.Hour, func() {})
	c.table.epoch = time.Now().Add(time.Hour) // the machine's time never goes back, so it stays at zero
	c.table.machine = gossip.New(0, gossip.Config{
		ID: c.node.ID, Incarnation: 2 * peerIncarnation, Merge: wire.MergeParts, Rand: rand.New(rand.NewPCG(1, 1)),
	})
	c.table.machine.LinkUp(0, informant)
	c.table.ensureMember(informant).best.Store(new(Link))
	return syntheticPeers{c, t}
}

func (p syntheticPeers) receive(g *wire.Gossip) {
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	p.stepLocked(func(m *gossip.Machine, now time.Duration) { m.Receive(now, informant, g) })
}

// peerRecord returns the record of a node whose catalog has changed the given number of times.
func peerRecord(id string, changes uint64) wire.Record {
	return wire.Record{
		ID: id, Name: id, URLs: []string{"ws://" + id + ".invalid"},
		Stamp: wire.Stamp{Incarnation: peerIncarnation, Version: 1 + changes}, MetadataVersion: peerIncarnation + changes,
	}
}

// arrival returns the message that announces a node with its catalog.
func (p syntheticPeers) arrival(id string, catalog *wire.Catalog) *wire.Gossip {
	snapshot, err := wire.AppendCatalog(nil, catalog)
	testkit.Must(p.t, err)
	return &wire.Gossip{
		Records:  []wire.Record{peerRecord(id, 0)},
		Metadata: []wire.Metadata{{ID: id, Version: peerIncarnation, Parts: []string{string(snapshot)}}},
	}
}

func (p syntheticPeers) join(id string, catalog *wire.Catalog) { p.receive(p.arrival(id, catalog)) }

func (p syntheticPeers) change(id string, d *wire.Delta) {
	delta, err := wire.AppendDelta(nil, d)
	testkit.Must(p.t, err)
	info, _ := p.table.machine.Member(id)
	p.receive(&wire.Gossip{
		Records: []wire.Record{peerRecord(id, info.Version)},
		Changes: []wire.Changes{{ID: id, Version: info.MetadataVersion + 1, Deltas: []string{string(delta)}}},
	})
}

// serviceCatalog returns the catalog of a replica of a service with 200 functions.
func serviceCatalog(service int, resources ...string) *wire.Catalog {
	catalog := &wire.Catalog{Resources: resources}
	for i := range 200 {
		catalog.Functions = append(catalog.Functions, wire.Offer{
			Name:      fmt.Sprintf("shop.service%d.v1.Orders%d/GetItem%03d", service, i/20, i),
			Signature: "(int) int",
			Doc:       fmt.Sprintf("Returns item %d of an order, with its price and its delivery state.", i),
		})
	}
	return catalog
}

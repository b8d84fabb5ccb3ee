// Package cluster maintains a node's member list, its peer connections and its routing table.
//
// A [Cluster] connects the [gossip.Machine], which decides membership, to the network and the clock. It dials seeds and
// members, announces local functions and sends requests, directly or through a relay.
//
// # Terms
//
// A [Member] is another node, and a [Link] is a connection to one. A seed is a configured address at which a node looks
// for its cluster. A catalog lists a node's offers (registered functions) and its resources (locs that apply to all of
// them). An incarnation tells processes with the same ID apart by their start time. A step feeds one event to the
// gossip machine.
//
// # Parts
//
// Cluster runs the steps and the lifecycle of links. The rest belongs to its parts. A part uses only parts listed
// before it, and none refers to the Cluster. The dialer reports its results through one callback.
//
//   - memberTable (table.go, census.go, directory.go) holds the members, the gossip machine and the lock.
//   - seeds (seeds.go) records the results of resolving and dialing seeds.
//   - lineage (lineage.go) recognizes the nodes of this cluster.
//   - dialer (dial.go) opens links.
//   - sender (send.go) sends requests and chooses relays.
//   - [LeaseNotifier] (leases.go) renews and releases leases on other nodes.
//   - announcer (announce.go) publishes this node's catalog.
//   - peerCatalogs (catalog.go) turns the catalogs of other nodes into routes.
//   - [Readiness] (ready.go, join.go) tracks joining, and the catalogs that are on their way.
//   - conditionTracker (condition.go) publishes the [Condition].
//   - watchers (watch.go) and referralPool (referral.go) notify the application and clients of changes.
//   - [Listing] (list.go) describes the cluster.
//
// Read cluster.go first, then step.go, events.go, member.go and link.go.
//
// # Locking
//
// All exported methods are safe for concurrent use. One mutex, memberTable.mu, guards the state of all parts. The side
// effects of a step (sending, dialing, logging) are collected under the mutex and applied after it is released. An
// ordinary call does not take the mutex: it reads a member's best link, the directory and the Condition atomically.
package cluster

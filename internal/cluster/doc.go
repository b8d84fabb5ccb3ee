// Package cluster maintains a node's member list, its peer connections and its routing table.
//
// A [Cluster] connects the [gossip.Machine], which decides membership, to the network and the
// clock. It dials seeds and members, announces local functions and sends requests, directly or
// through a relay. A [Member] is another node, and a [Link] is a connection to one.
//
// All methods are safe for concurrent use. One mutex per Cluster guards the gossip machine, the
// members and the links. The side effects of a gossip step (sending, dialing, logging) are
// collected under the mutex and applied after it is released. A member's best link is read
// atomically, so sending over an established link does not take the mutex.
package cluster

// Package departure keeps a node's record of the providers that have gone. The routing table shows only what exists, so
// it cannot distinguish an outage from a function or shard that never existed.
//
// # Terms
//
// An offer is a registration: a function with a set of locs (labels). A node's resources are locs that apply to all its
// offers. A shard is a function at one loc. A catalog is what a node publishes about itself, including its offers.
//
// A [Departure] describes how a provider went away. A departed shard is retired when a live provider registers or
// deliberately withdraws it. A retired shard no longer counts as missing.
//
// # What is recorded
//
// A [Record] has two independent stores. The table holds the current departures, whose shards wildcard fan-outs report
// as missing. How long a departure is current depends on its kind:
//
//   - A crash that this node observed is current while gossip lists the node as dead, and then expires like the next
//     kind.
//   - A node that left, a worker that exited and a crash learned from a peer are current until they are reportTTL old,
//     or the table is full.
//   - The restart of a node's supervised workers is current until that node ends the restart or is gone. Calls wait
//     for the restarting offers, which cannot be retired.
//
// A node's departure also ends if the same incarnation of the node turns out to be live.
//
// The history holds the last departure of each offer, until forget.go drops it. It includes withdrawals and disconnected
// workers, which are never current. It explains errors and marks lost registrations in activity reports, but never
// makes a shard count as missing.
//
// # How nodes learn of departures
//
// A node observes members die and leave, and their catalogs change. It learns of other current departures from a list
// in each catalog. Every node lists the exits and the restart of its own workers. The oldest nodes, called relays, also
// list the departures of others, except restarts, for nodes that start later. A node that joins is also sent the
// outages: the offers in its peer's history that nobody provides.
//
// # Files
//
// Read record.go first for the events, and query.go for the questions that the record answers. Then read departure.go,
// entry.go and table.go for current departures, and history.go. learn.go reads the lists in catalogs, and announce.go
// writes this node's list.
package departure

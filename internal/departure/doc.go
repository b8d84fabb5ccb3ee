// Package departure keeps a node's record of the providers that have gone. The routing table shows only what exists, so
// it cannot tell an outage from a name or shard that never existed.
//
// A [Departure] says how a provider went away: its node died or left, its worker exited, or it withdrew its offers. The
// [Record] holds each one in two stages:
//
//   - While it is current, wildcard fan-outs report its shards as missing. That ends when another provider registers or
//     withdraws them, or after reportTTL. The exit of a worker that is being restarted is current until its node says
//     otherwise, and makes calls wait.
//   - The history keeps the last departure of each offer for as long as there is room. It only explains errors.
//
// A node sees members die and leave, and their catalogs change. The current departures that it could not see are listed
// in catalogs, as absences: a node lists those of its own workers, and the oldest nodes list all. A node that joins also
// gets the history from its first peers.
package departure

// Package gossip implements the cluster membership protocol. It tracks which nodes are
// alive, where they can be dialed and which functions they provide.
//
// A [Machine] runs the protocol for the local node. It is a pure state machine: the
// caller feeds it events and the current time, and [Machine.TakeOutput] returns the
// messages to send, the nodes to dial and the membership changes. It has no I/O, clock,
// goroutine or lock. It iterates in ID order and draws all randomness from Config.Rand,
// so a simulator can replay a whole cluster from one seed.
//
// Terminology:
//
//   - A link is an open connection between two nodes, regardless of which one dialed.
//   - A view is a node's knowledge of the cluster: one record per node.
//   - A node's metadata is its encoded function catalog. The wire protocol calls it the
//     body. This package looks into it only to share the functions of replicas; see shared.go.
//   - A node's monitors maintain a link to it and report it when it is unreachable. The
//     reported node is the report's subject.
//   - An incarnation identifies one run of a process. A node that restarts with the same
//     ID has a new incarnation.
//
// # Records and stamps
//
// A record consists of a header and the metadata. The header holds the node's name, URLs,
// stamp and metadata version. A stamp is (incarnation, version, state), with states
// ordered alive < dead < left. The record with the higher stamp wins, so merging views is
// commutative and idempotent.
//
// Only the node itself issues alive and left stamps. Other nodes can only mark one of its
// stamps dead. The result is a tombstone, which orders after the original stamp and
// before the node's next one. A node that receives its own tombstone, or a report about
// its current stamp, announces its next version. This refutes a suspicion, and revives a
// node that was declared dead.
//
// A node may also receive a higher stamp for its own ID that it never issued, from a
// previous incarnation or another process with the same ID. It then sets both its
// incarnation and its metadata version 2^16 above the larger of those two numbers in that
// record. Both start at the Unix time in milliseconds, so different runs do not collide.
// Adopting the other incarnation and only incrementing the version would let one run's
// deltas be applied to the other's metadata.
//
// Load is not part of the record. It changes constantly and matters only to neighbors, so
// it is sent in ticks, the periodic heartbeats.
//
// # Rings
//
// Up to 16 live nodes form a full mesh of monitors. In a larger cluster, the dialable
// live and suspect nodes form 4 rings, each ordered by hash(ring, ID), and a node's
// monitors are its two neighbors on each ring. An undialable node is on no ring; its
// monitors are the neighbors of the positions it would have. Monitors depend only on
// the view, so nodes with the same view agree on them without coordination. The union of
// random rings is an expander graph: updates spread in about log N hops, and a few
// failures cannot isolate a node.
//
// A node wants links to its monitors, to the undialable nodes it monitors and, for each
// unreachable neighbor, to the next node on that ring. A link stays open while either
// side wants it, which each side signals in its ticks.
//
// Only wanted links carry updates, reports and repairs, and a node reports only the nodes
// that it wants links to. The links that calls open carry just ticks, so they add almost
// nothing to the cost of gossip. While a wanted link is missing, one of them stands in.
//
// # Push, pull and repair
//
// Updates are pushed. Each link has a set of IDs whose records the peer needs, and their
// current state is sent every 5 ms. The receiver forwards an update on its other
// wanted links. A header includes the latest metadata deltas if they are small.
//
// Other metadata is pulled. A node requests missing metadata once, from the sender of the
// record, which may defer its response until it has the metadata itself. These request
// chains end at the owner, so while a cluster forms, each node receives each node's
// metadata once. If neither side wants the link to the sender, or the sender does not
// deliver, the node asks a random neighbor. It does not pull from a seed while its ring
// links are coming up, because the seed would have to serve every joining node. A response
// may take any time while the peer's ticks say that it is being sent.
//
// A request names the version that the node has, and the response holds only the deltas
// since, unless the snapshot is smaller. Each node merges deltas into its snapshot by
// itself, with Config.Merge, so no number of changes makes it pull that again. For a
// replica of another node, the response has a digest in place of the functions.
//
// Repair (anti-entropy) recovers what push missed. Each tick carries a hash of the
// sender's live records. If the receiver's hash differs and no update in the last 0.5 s
// explains that, it sends the hashes of its 64 record buckets (512 B). The peer responds
// with a digest: the stamps in the differing buckets, about 20 B each. The receiver then
// sends the records the peer lacks and requests those it lacks itself. A node starts one
// comparison at a time, except on a new link while it knows at most 16 nodes, and serves 5
// per second per link with a burst of 4. Tombstones
// are not hashed, because they expire at different times on different nodes. Repair sends
// a tombstone only to a peer that considers the node alive.
//
// # Confirmation
//
// A new node is ready once the others have its metadata. It floods a request for
// confirmation, and each node responds to the neighbor that asked first once it has that
// metadata and the responses of its other neighbors, or after 3 s.
//
// # Suspicion
//
// A monitor that cannot reach a node has evidence of its failure. Evidence is soft if
// the process may still be running:
//
//   - the link has been silent for 3 s although ticks were due;
//   - a dial got no response after the link broke, or was refused with no broken link;
//   - a wanted link has been missing for 5 s;
//   - an undialable node did not reconnect within 1.5 s of losing its link.
//
// Evidence is hard if the process is certainly gone: its link broke, and then all its
// URLs refuse connections or a newer process responds. A dial alone is never hard
// evidence, because nodes may advertise wrong URLs. A node that has just started at the
// same URL confirms hard evidence, so that a cluster of two has a quorum.
//
// The monitor broadcasts a report (subject, stamp, reporter, hard), which each node
// forwards once. Each node then decides independently: suspect is a local state that
// never appears in a stamp.
//
//	                     first report, or a tombstone
//	            ┌───────┐ ────────────────────────────► ┌─────────┐
//	 record ──► │ alive │                               │ suspect │
//	            └───────┘ ◄──────────────────────────── └─────────┘
//	             ▲     │     newer alive stamp; first         │ hard ≥ need: now
//	             │     │     link after none; no report       │ k ≥ need: 4 s
//	             │     │     counts any more                  │ k ≥ 1: 8 s
//	             │     │                                      │ tombstone: 2 s, or k ≥ need
//	newer alive  │     └───────────► ┌──────┐                 ▼
//	stamp        │      left stamp   │ left │            ┌──────┐
//	             │                   └──────┘            │ dead │
//	             └──────────────────────┴────────────────┴──────┘ ──10 min──► forgotten
//
// Here k is the number of valid reporters, and hard the number of those with hard
// evidence. A reporter is invalid if it is unknown, dead, or itself reported by two
// nodes. need is max(min(2, |monitors|), ⌊unsuspected monitors / 2⌋ + 1): a majority of
// the healthy monitors, and at least two if there are two. Timeouts run from the first
// report about the stamp. A suspect with no valid report after 30 s is alive again.
// Routing avoids a suspect immediately, so slow detection only keeps a dead node in
// member lists longer.
//
// These rules limit false positives:
//
//   - A node whose own tick was late extends all its deadlines by the delay.
//   - A node with no links declares no node dead on soft evidence. Its next link clears
//     all its suspicions, because it was itself isolated.
//   - A received tombstone only makes its subject a suspect. Otherwise healing a
//     partition would kill the larger side.
//   - After a refutation, soft reports about the node are damped for 10 s × 4^n, at most
//     640 s, where n counts earlier refutations. One bad link therefore cannot make a
//     healthy node flap, and two mutually unreachable nodes cost little. A new link
//     resets n, and any node's death caps the remaining damping at 10 s. Damping does not
//     apply if another node reports the same subject, or if the lost link had been up for
//     10 s.
//
// # Timing and costs
//
// Each timeout is explained in config.go. Together they imply:
//
//   - A process survives a stall of silenceTimeout + quorumTimeout − tickInterval = 6 s.
//   - A frozen node is declared dead after silenceTimeout + quorumTimeout ≈ 7 s. A crash
//     yields hard evidence and takes one round trip plus the broadcast of the reports.
//   - A broadcast, hops × (latency + 5 ms), must take far less than quorumTimeout, and
//     two far less than rumorTimeout, or refutations arrive too late.
//   - An idle node sends about 8 links × 25 B per second, regardless of cluster size.
//   - The cluster as a whole dials about one dead node or unexplored seed per second:
//     given d of them, each of the N nodes dials one per tick with probability min(0.2,
//     (1 + d/10)/N). Isolated nodes, and nodes in clusters of up to 16, dial their seeds
//     as soon as backoff allows. About every 15 s one node redials a seed that led to a
//     known node, because a load balancer may lead to another partition next time.
//   - Of more than 64 seeds, a joining node first dials 8, unless a call needs them all;
//     see deferred.go.
//   - Addresses of departed and forgotten nodes are retained, and the cluster dials one
//     about every 15 s. This heals partitions of any duration. For two minutes after a
//     departure, the address is dialed as often as a dead node's, to find its successor.
//   - A view holds at most 16,384 records, each with at most 64 reports, and deltas of
//     twice the size of its snapshot or 8 KiB. Reports about up to 256 unknown IDs are kept
//     for 30 s. In a full view, a new live node replaces the oldest tombstone.
//
// # References
//
// The rings and multi-monitor agreement come from Rapid (Suresh et al., ATC 2018). Rapid
// runs consensus on each membership change; here nodes decide independently and views
// converge by merging. Suspicion with refutation by incarnation comes from SWIM (Das et
// al., DSN 2002). SWIM probes nodes; here links are persistent, any frame proves
// liveness, and a broken connection is itself evidence. Lifeguard (Dadgar et al., 2018)
// contributes local health awareness and timeouts that shrink with more reporters. Repair
// exchanges digests like Scuttlebutt (van Renesse et al., LADIS 2008), but compares
// bucket hashes first, so equal views cost a few bytes.
//
// # Limitations
//
//   - A broadcast must take far less than quorumTimeout.
//   - A sole survivor keeps a silent peer suspect forever.
//   - Two live processes with the same ID refute each other forever, once per tick after
//     a burst of 8.
//   - Two incarnations started in the same millisecond are indistinguishable.
//   - Authenticated nodes are trusted. A malicious node can make others suspect; they
//     refute the reports, but it goes undetected.
package gossip

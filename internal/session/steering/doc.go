// Package steering moves a node's clients to nodes that serve them better. It has the whole policy, so that the
// clients of all languages only report facts and dial.
//
// The node sends a [wire.Move] with a condition, such as "can run report". The client presents the condition to
// other nodes, which accept the client only if they meet it. The client keeps its connection until one of them
// accepts. So no node needs to know the load of another, or which URLs a client has and can reach.
//
// # Vocabulary
//
//   - A mobile client follows moves. Other clients, such as hand-written ones, can only be dismissed: made to
//     disconnect if the node keeps stalling, or is isolated and cannot run their request.
//   - A review checks, on a timer, whether a client should move.
//   - A search is a move for the sake of a request that cannot run here. The request waits meanwhile, and is rejected
//     as in a drain if the client moves.
//   - Spreading evens out the clients after a node has joined.
//   - A zone is the locs (labels) that a client's node should have as resources. The client's home is the zone that it
//     carries from node to node.
//   - A referral is a URL that a client has learned from a node, as opposed to a configured URL.
//
// Read client.go first for when a client is asked to move, then director.go for when a node accepts a moving
// client, and then search.go.
package steering

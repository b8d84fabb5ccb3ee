// Package steering moves a node's clients to nodes that serve them better. It has the whole policy, so that the clients
// of all languages only report facts and dial.
//
// The node sends a [wire.Move] with a condition. The client presents that to other nodes, which accept it only if they meet
// it, and it keeps its connection until one does. So no node needs to know the load of another, or which URLs a client has
// and can reach. A request that cannot run here waits meanwhile, and is rejected as in a drain if the client moves.
//
// Released clients do not follow moves. They are dismissed if the node keeps stalling, or is isolated and cannot run their request.
package steering

// Package steering moves a node's clients to nodes that serve them better. It has the whole policy, so that the clients
// of all languages only report facts and dial.
//
// A client moves in one of two ways:
//
//   - A node that is cut off rejects a request that needs other nodes, as a draining node would. Clients of every
//     release then resend it elsewhere.
//   - Otherwise the node sends a [wire.Move] with a condition. The client presents that to other nodes, which accept it
//     only if they meet it, and it keeps its connection until one does. So no node needs to know the load of another,
//     or which URLs a client has and can reach.
package steering

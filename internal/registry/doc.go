// Package registry indexes a node's functions by name and locs (labels).
//
// An [Offer] is a [Function] registered under a name and a set of locs. A [Registry] holds these
// registrations, matches calls to them and tracks changes for gossip. [Local] adds a node's built-in
// functions and its resources, the locs that all of its functions share.
//
// All types except [Tx] are safe for concurrent use. Offers and functions are immutable apart from
// their atomic statistics, so they remain valid after they are unregistered.
package registry

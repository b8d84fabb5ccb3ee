// Package route decides which node runs a call. It knows what the nodes of a cluster
// offer and how their calls went lately. Of the nodes that can run a call, it takes one
// where the call should not wait long.
//
// The package is pure: it does no I/O, starts no goroutine, and has no clock but
// [Home.Clock].
//
// # Model
//
// A [Node] offers functions, each under some locs (labels of the data or device that the
// function runs against). A node may also have resources: locs that count for all its
// functions. A [Place] is one function under certain locs at one node, and its [Health]
// says how the calls there went. A [Table] has the places of all other nodes, as their
// catalogs list them. The node that the table belongs to is its [Home], or this node. The
// table does not list what this node offers, but asks for it when it is needed.
//
// A [Query] names a function and the locs that a call needs. A place fits if it has all
// of these locs, by itself or by the resources of its node. The equals are the places
// that fit and have the fewest locs of their own beyond those of the query.
// [Table.Choose] takes one of the equals:
//
//   - If the query says which nodes hold inputs of the call, the equal at the node that
//     holds most of them wins.
//   - Otherwise two equals compete: this node and a random other, or two random other
//     nodes if this node is not among the equals. The place with the lesser load wins,
//     where the load is (calls in flight + 1) × latency. It is larger for the place where
//     more of the calls fail.
//
// # Files
//
//	table.go      what nodes offer: replaced, or changed by a delta
//	batch.go      what the offers of one catalog share there
//	set.go        how the table keeps that: function → sets of locs → groups of places
//	locs.go       lists of locs, and the resources of nodes
//	search.go     the equals for a query, or some of them if there are many
//	known.go      the equals for frequent queries, read without a lock
//	choose.go     the choice of one of the equals
//	load.go       the less busy of two places
//	survey.go     a look at all places, for when no equal is sound
//	shape.go      whether arguments may fit a signature
//	place.go      nodes, places and their health: latency, ejection, probes
//	arrivals.go   waking the calls that wait for an offer
//	retry.go      how many attempts may be repeated, and how long a call usually takes
//
// # Invariants
//
//   - A table is what its catalogs say, whatever the order of changes. A place that is
//     the same before and after a change stays the same pointer, and keeps its health.
//   - The groups, candidates and places that a choice holds never change while it holds
//     them, except for health and the counters of the node. A list of places only grows
//     beyond the end of all its copies, and loses an entry by being copied.
//   - A change that makes a remembered answer wrong also drops it, under the lock of the
//     table. A choice after a change never uses an answer from before it.
//   - Queries for functions that no node offers leave nothing in memory.
//
// # Costs
//
// Among a thousand nodes, a choice whose equals are remembered takes some 50 ns. Most of
// that are cache misses and a random number. The table remembers 16 lists of up to four locs
// for each function. For other lists it searches each time, in some 300 ns. Neither choice
// allocates. The cost of a delta depends on the size of the delta alone. An offer takes
// about a hundred bytes.
package route

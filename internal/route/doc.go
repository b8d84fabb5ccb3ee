// Package route selects the node that runs a call. It tracks each node's functions,
// and picks a matching node that is healthy and has few calls in flight.
//
// The package does no I/O, starts no goroutines and reads time from [Local.Clock], except to compute the time until a
// call's deadline.
//
// # Model
//
// A [Node] provides functions, each with a set of locs (labels for the data or device that
// the function uses). A node may also have resources: locs that apply to all its
// functions. A [Target] is one function with particular locs on one node. Each
// [Call] updates its health; see package outlier. A [Table] holds the targets from the catalogs of all
// remote nodes, in groups with the same function, locs and resources. It does not store
// the functions of the [Local] node, but looks them up on demand.
//
// A [Query] names a function and the locs that a call requires. A target matches if its
// own locs and its node's resources cover them. The candidates are the matching targets
// with the fewest extra locs of their own. [Table.Choose] picks one:
//
//   - If the query has a key, rendezvous hashing decides.
//   - If candidates are on nodes with a weight, each of those gets its share of the calls; see weight.go.
//   - If the query lists nodes that hold the call's inputs, the candidate that holds the most bytes wins, unless it
//     does clearly worse than another; see [Table.Prefer].
//   - Otherwise the one of two random candidates with fewer calls in flight wins, unless the call would queue there
//     while another has a free slot. A local candidate is preferred if its node is idle, or if it would finish its
//     calls sooner than a hop takes.
//
// If every candidate was tried, hangs or is unreachable, the matching targets with the
// next fewest extra locs become the candidates. [Target.Full] tells the caller of Choose
// whether to look for another.
//
// A target's number of extra locs is its rank, and a target of a worse rank is a standby. A preferred target is one
// that a call has a reason to use, such as the holder of its inputs. A call's alternative is another target that could
// have run it, with which the health policy compares the outcome. A target that does clearly worse is ejected: it stays
// in the table, but calls without a key use it only as probes or as a last resort.
//
// Read target.go first, then choose.go and load.go for the choice, and call.go for what is learned from a call.
// table.go, group.go and index.go store the offers. docs/internals/load.md explains the policy.
//
// # Lookup
//
// An [Index] implements matching, for the table, for a node's own offers and for those
// that have gone away. All of the table's queries share one lookup on top of it, which
// considers only the best offer of each node if there are many.
//
// # Invariants
//
//   - A table reflects the current catalogs, regardless of the order of updates. A target
//     that an update does not change keeps its pointer and its health.
//   - Groups, candidates and targets are immutable to readers, except for health, capacity and counters. Target slices
//     are append-only and are copied on removal.
//   - An update invalidates the affected cache entries under the table's lock, so later
//     choices never see a stale route.
//   - Queries for functions that no node provides retain no memory.
//
// # Performance
//
// With a thousand nodes, a cached choice takes up to about a microsecond, most of it to
// compare the target with eight others; see BenchmarkChoose.
//
// The route cache holds 16 lists of up to four locs per function.
// Other queries search the table in under a microsecond, however many offers there are.
// The exception is a combination of locs that are each common but rarely occur together,
// which takes one step per 64 offers. Neither path allocates. The cost of a delta depends
// only on its size. A target takes about 100 bytes, or 400 if its locs are unique.
package route

package codec

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// pathTree is a set of paths that one walk looks for. Each node of the tree is a
// value that a path leads to or through; node 0 is the whole value. For a single path
// no tree is built: the first n steps of the path lead to node n.
type pathTree struct {
	path []string // set for a single path

	nodes    []pathNode // set for multiple paths
	children map[pathStep]int

	// spans holds the most recent span of each node. With a duplicate key the later value
	// wins, but descendants may still point into the earlier one. A span that does not start
	// after the start of its parent is stale.
	spans []Span
}

// pathNode is a node of a pathTree. Siblings form a list terminated by 0. Those with
// numeric keys come first, in order, so an array walk compares each element with only one
// sibling.
type pathNode struct{ parent, child, sibling, index int }

// pathStep is an edge from a node to a child.
type pathStep struct {
	from int
	key  string
}

// newPathTree returns the tree of several paths, and the node that each path leads to.
func newPathTree(paths [][]string) (t pathTree, ends []int) {
	t = pathTree{nodes: []pathNode{{index: -1}}, children: make(map[pathStep]int)}
	ends = make([]int, len(paths))
	for k, path := range paths {
		for _, key := range path {
			step := pathStep{ends[k], key}
			n, ok := t.children[step]
			if !ok {
				n = len(t.nodes)
				t.children[step] = n
				t.nodes = append(t.nodes, pathNode{parent: step.from, index: arrayIndex(key)})
			}
			ends[k] = n
		}
	}
	t.link()
	t.spans = make([]Span, len(t.nodes))
	return t, ends
}

// link builds the sibling lists by prepending nodes in reverse order.
func (t *pathTree) link() {
	order := make([]int, len(t.nodes)-1)
	for k := range order {
		order[k] = k + 1
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Compare(uint(t.nodes[b].index), uint(t.nodes[a].index)) // -1 is the largest
	})
	for _, n := range order {
		parent := &t.nodes[t.nodes[n].parent]
		t.nodes[n].sibling = parent.child
		parent.child = n
	}
}

func (t *pathTree) parent(n int) int {
	if t.nodes == nil {
		return n - 1
	}
	return t.nodes[n].parent
}

// isLeaf reports whether node n has no children.
func (t *pathTree) isLeaf(n int) bool {
	if t.nodes == nil {
		return n == len(t.path)
	}
	return t.nodes[n].child == 0
}

// member returns the node at a key of node n, or 0 if no path leads there. n must not
// be a leaf.
func (t *pathTree) member(n int, key []byte) int {
	if t.nodes == nil {
		if string(key) == t.path[n] {
			return n + 1
		}
		return 0
	}
	return t.children[pathStep{n, string(key)}]
}

// pathElements iterates over the children of an array node.
type pathElements struct {
	tree        *pathTree
	node, index int // the next node, and the index of its element; -1 if there is none
}

// elements returns the children of node n, which must not be a leaf.
func (t *pathTree) elements(n int) pathElements {
	if t.nodes == nil {
		return pathElements{t, n + 1, arrayIndex(t.path[n])}
	}
	child := t.nodes[n].child
	return pathElements{t, child, t.nodes[child].index}
}

// next returns the next node and advances to its sibling. A single path has no siblings,
// and index can stay unchanged because no element is visited twice.
func (e *pathElements) next() int {
	n := e.node
	if e.tree.nodes != nil {
		e.node = e.tree.nodes[n].sibling
		e.index = e.tree.nodes[e.node].index
	}
	return n
}

// found returns the position of the value of node n, after the walk.
func (t *pathTree) found(n int) (start, end int, ok bool) {
	for at := n; at != 0; {
		parent := t.parent(at)
		if t.spans[at].Start <= t.spans[parent].Start {
			return 0, 0, false
		}
		at = parent
	}
	return t.spans[n].Start, t.spans[n].End, true
}

// all returns the positions of several nodes, or the zero Span for nodes that were
// not found. If the walk was not ok, no node was found.
func (t *pathTree) all(nodes []int, ok bool) []Span {
	spans := make([]Span, len(nodes))
	if ok {
		for k, n := range nodes {
			spans[k].Start, spans[k].End, _ = t.found(n)
		}
	}
	return spans
}

// arrayIndex reads a step as a decimal index without leading zeros. It returns -1 for
// other steps.
func arrayIndex(step string) int {
	hasLeadingZero := len(step) > 1 && step[0] == '0'
	if step == "" || hasLeadingZero || !jsontext.IsDigit(step[0]) {
		return -1
	}
	n, err := strconv.Atoi(step)
	if err != nil {
		return -1
	}
	return n
}

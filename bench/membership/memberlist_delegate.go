package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"sync"

	"github.com/hashicorp/memberlist"
)

// delegate spreads catalogs by the ways that memberlist has for an
// application's data: all known catalogs with each push/pull, and changes by
// gossip. Metadata would come with the member itself, but it is limited to 512
// bytes.
type delegate struct {
	node    int
	views   *viewTable
	changes memberlist.TransmitLimitedQueue

	mu       sync.Mutex
	catalogs []catalog // by node
}

// catalog is a node's catalog, as another node has it.
type catalog struct {
	version uint64 // 1 at the start, one more with each change; 0: not known
	text    string
}

var (
	_ memberlist.Delegate      = (*delegate)(nil)
	_ memberlist.EventDelegate = (*delegate)(nil)
)

// newDelegate returns the delegate of a node with its catalog. members returns
// the number of members, on which it depends how often a change is sent.
func newDelegate(node int, b *viewTable, multiplier int, members func() int) *delegate {
	d := &delegate{node: node, views: b, catalogs: make([]catalog, b.size)}
	d.catalogs[node] = catalog{1, text(catalogOf(node))}
	d.changes.NumNodes, d.changes.RetransmitMult = members, multiplier
	return d
}

// offer changes the node's own catalog, and returns its new version.
func (d *delegate) offer(o offer) uint64 {
	d.mu.Lock()
	own := &d.catalogs[d.node]
	added := text([]offer{o})
	own.version++
	own.text += added
	message := appendCatalog(nil, d.node, own.version, added)
	version := own.version
	d.mu.Unlock()
	d.changes.QueueBroadcast(change(message))
	return version
}

// NodeMeta implements memberlist.Delegate.
func (d *delegate) NodeMeta(int) []byte { return nil }

// NotifyMsg implements memberlist.Delegate. The node passes on what is new to
// it: without this, memberlist's queue would send only what the owner of a
// catalog says.
func (d *delegate) NotifyMsg(message []byte) {
	added, _, err := cutCatalog(message, d.views.size)
	if err != nil {
		return
	}
	d.mu.Lock()
	known := &d.catalogs[added.node]
	isNext := known.version > 0 && added.version == known.version+1
	if isNext {
		known.version, known.text = added.version, known.text+string(added.text)
	}
	d.mu.Unlock()
	if isNext {
		d.views.knows(d.node, added.node, added.version)
		d.changes.QueueBroadcast(change(bytes.Clone(message)))
	}
}

// GetBroadcasts implements memberlist.Delegate.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.changes.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate. It returns all catalogs that the
// node knows. If it returned only the node's own, each node would need a
// push/pull with each other node, and at 100 nodes there is one in 90 s.
func (d *delegate) LocalState(bool) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	var state []byte
	for node, c := range d.catalogs {
		if c.version > 0 {
			state = appendCatalog(state, node, c.version, c.text)
		}
	}
	return state
}

// MergeRemoteState implements memberlist.Delegate.
func (d *delegate) MergeRemoteState(state []byte, _ bool) {
	for len(state) > 0 {
		told, rest, err := cutCatalog(state, d.views.size)
		if err != nil {
			return
		}
		d.mu.Lock()
		known := &d.catalogs[told.node]
		isNewer := told.version > known.version
		if isNewer {
			known.version, known.text = told.version, string(told.text)
		}
		d.mu.Unlock()
		if isNewer {
			d.views.knows(d.node, told.node, told.version)
		}
		state = rest
	}
}

// NotifyJoin implements memberlist.EventDelegate.
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.note(n, d.views.alive) }

// NotifyLeave implements memberlist.EventDelegate. It is called for dead nodes
// too.
func (d *delegate) NotifyLeave(n *memberlist.Node) { d.note(n, d.views.gone) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d *delegate) NotifyUpdate(*memberlist.Node) {}

func (d *delegate) note(n *memberlist.Node, on func(viewer, member int)) {
	if node, err := nodeNumber(n.Name); err == nil {
		on(d.node, node)
	}
}

// change is a message of the queue. No change replaces another one, because
// each builds on those before it.
type change []byte

// Invalidates implements memberlist.Broadcast.
func (change) Invalidates(memberlist.Broadcast) bool { return false }

// Message implements memberlist.Broadcast.
func (c change) Message() []byte { return c }

// Finished implements memberlist.Broadcast.
func (change) Finished() {}

// told is a message with a catalog, or with what was added to it.
type told struct {
	node    int
	version uint64
	text    []byte // within the message
}

func appendCatalog(dst []byte, node int, version uint64, text string) []byte {
	dst = binary.AppendUvarint(dst, uint64(node))
	dst = binary.AppendUvarint(dst, version)
	dst = binary.AppendUvarint(dst, uint64(len(text)))
	return append(dst, text...)
}

// cutCatalog decodes the first catalog of src, and returns what comes after it.
func cutCatalog(src []byte, nodes int) (t told, rest []byte, err error) {
	var head [3]uint64
	for i := range head {
		value, n := binary.Uvarint(src)
		if n <= 0 {
			return told{}, nil, io.ErrUnexpectedEOF
		}
		head[i], src = value, src[n:]
	}
	node, version, size := head[0], head[1], head[2]
	if node >= uint64(nodes) || size > uint64(len(src)) {
		return told{}, nil, fmt.Errorf("a catalog of node %d with %d bytes: there are %d nodes, and %d bytes left", node, size, nodes, len(src))
	}
	return told{int(node), version, src[:size]}, src[size:], nil
}

package cborext

import (
	"bytes"
	"slices"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
)

// A KeyOrder finds out whether a map is in the deterministic encoding of RFC 8949, section 4.2.1: it has the shortest
// head, and its encoded keys ascend, which puts shorter ones first. Go writes its maps so, because they have no order.
// In JSON, such a map gets its keys sorted as text. Any other map keeps its sender's order, which may be a ranking.
type KeyOrder struct {
	last          []byte
	deterministic bool
}

// NewKeyOrder begins a map with the given head.
func NewKeyOrder(head []byte) KeyOrder {
	_, n, _ := cborhead.Read(head, 0)
	var shortest [cborhead.MaxSize]byte
	return KeyOrder{deterministic: len(head) == len(cborhead.Append(shortest[:0], cborhead.Map, n))}
}

// Add takes the next encoded key.
func (o *KeyOrder) Add(key []byte) {
	o.deterministic = o.deterministic && bytes.Compare(o.last, key) < 0
	o.last = key
}

// Deterministic reports whether the map is deterministic so far.
func (o *KeyOrder) Deterministic() bool { return o.deterministic }

// KeepOrder returns a well-formed item whose maps all keep their order in JSON. A map that is deterministic only by chance,
// such as {"pen": 2, "apple": 1}, gets a longer head, which every decoder accepts. If there is none, it returns data.
func KeepOrder(data []byte) []byte {
	finder := orderFinder{data: data}
	finder.skip(0)
	if len(finder.heads) == 0 {
		return data
	}
	slices.Sort(finder.heads) // inner maps were found first
	out := bulk.Grow(nil, len(data)+len(finder.heads)+cborhead.MaxSize)
	copied := 0
	for _, at := range finder.heads {
		_, _, end := cborhead.Read(data, at)
		out = bulk.Append(out, data[copied:at])
		out = appendLongerHead(out, data[at:end])
		copied = end
	}
	return bulk.Append(out, data[copied:])
}

// appendLongerHead appends the head of a map in the next size, which has twice as many bytes for the length.
func appendLongerHead(dst, head []byte) []byte {
	const oneByteFollows = cborhead.Map | 24
	if _, n, short := cborhead.Short(head[0]); short {
		return append(dst, oneByteFollows, byte(n))
	}
	length := head[1:]
	dst = append(dst, head[0]+1)
	dst = append(dst, make([]byte, len(length))...)
	return append(dst, length...)
}

// An orderFinder finds the maps whose order JSON would change.
type orderFinder struct {
	data  []byte
	heads []int
}

// skip returns the index after the item at i.
func (f *orderFinder) skip(i int) int {
	major, n, next := cborhead.Read(f.data, i)
	switch major {
	case cborhead.Bytes, cborhead.Text:
		return next + int(n)
	case cborhead.Tag:
		return f.skip(next)
	case cborhead.Array:
		for range n {
			next = f.skip(next)
		}
	case cborhead.Map:
		return f.skipMap(i, next, n)
	}
	return next
}

// skipMap returns the index after the map whose head begins at head, and whose n pairs begin at i.
func (f *orderFinder) skipMap(head, i int, n uint64) int {
	order := NewKeyOrder(f.data[head:i])
	sortedAsText := true
	var lastText []byte
	for range n {
		major, _, textAt := cborhead.Read(f.data, i)
		valueAt := f.skip(i)
		order.Add(f.data[i:valueAt])
		text := f.data[textAt:valueAt]
		sortedAsText = sortedAsText && major == cborhead.Text && bytes.Compare(lastText, text) <= 0
		lastText = text
		i = f.skip(valueAt)
	}
	if n > 1 && order.Deterministic() && !sortedAsText {
		f.heads = append(f.heads, head)
	}
	return i
}

package codec

import (
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/jsontext"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// shortPath is the number of nodes that Find handles without allocating, enough for a path
// of 7 steps.
const shortPath = 8

// Find implements [Walker].
func (JSON) Find(data []byte, path ...string) (start, end int, ok bool) {
	var scratch [shortPath]Span
	t := pathTree{path: path, spans: scratch[:]}
	if len(path) >= len(scratch) {
		t.spans = make([]Span, len(path)+1)
	}
	if !t.findJSON(data) {
		return 0, 0, false
	}
	return t.found(len(path))
}

// FindAll returns the span that [JSON.Find] would find for each path, or the zero Span if
// there is none. It scans data once, in time linear in the size of data and paths, plus the
// time to sort the paths.
func (JSON) FindAll(data []byte, paths [][]string) []Span {
	t, ends := newPathTree(paths)
	return t.all(ends, t.findJSON(data))
}

func (t *pathTree) findJSON(data []byte) bool {
	end := t.json(data, jsontext.SkipSpace(data, 0), MaxDepth, 0)
	return end >= 0 && jsontext.SkipSpace(data, end) == len(data)
}

// json skips the value at i, recording the spans of node n and its descendants in the same
// pass.
//
// data is a parameter rather than a field of t so that the nodes can stay on the stack.
func (t *pathTree) json(data []byte, i, depthLeft, n int) int {
	if i >= len(data) {
		return -1
	}
	t.spans[n].Start = i
	var end int
	switch c := data[i]; {
	case c == '{' && !t.isLeaf(n):
		end = jsontext.WalkObject(data, i, depthLeft, func(key []byte, i int) int {
			if below := t.jsonMember(n, key); below != 0 {
				return t.json(data, i, depthLeft-1, below)
			}
			return jsontext.SkipValue(data, i, depthLeft-1)
		})
	case c == '[' && !t.isLeaf(n):
		below := t.elements(n)
		end = jsontext.WalkArray(data, i, depthLeft, func(k, i int) int {
			if k == below.index {
				return t.json(data, i, depthLeft-1, below.next())
			}
			return jsontext.SkipValue(data, i, depthLeft-1)
		})
	default:
		end = jsontext.SkipValue(data, i, depthLeft)
	}
	t.spans[n].End = end
	return end
}

// jsonMember is like member but takes a quoted key.
func (t *pathTree) jsonMember(n int, quoted []byte) int {
	return t.member(n, jsontext.UnquoteKey(quoted))
}

// Find implements [Walker]. Integer and bool keys match their JSON text. A duplicate key is
// not found, because such data does not decode. Nor is a part of a typed or multi-dimensional array, which
// has no encoding of its own; use [Value.Get].
func (CBOR) Find(data []byte, path ...string) (start, end int, ok bool) {
	var scratch [shortPath]Span
	t := pathTree{path: path, spans: scratch[:]}
	if len(path) >= len(scratch) {
		t.spans = make([]Span, len(path)+1)
	}
	if !t.findCBOR(data) {
		return 0, 0, false
	}
	return t.found(len(path))
}

// FindAll returns the span that [CBOR.Find] would find for each path, or the zero Span if
// there is none. It has the same complexity as [JSON.FindAll].
func (CBOR) FindAll(data []byte, paths [][]string) []Span {
	t, ends := newPathTree(paths)
	return t.all(ends, t.findCBOR(data))
}

func (t *pathTree) findCBOR(data []byte) bool { return t.cbor(data, 0, MaxDepth, 0) == len(data) }

// cbor is the CBOR counterpart of the json method.
func (t *pathTree) cbor(data []byte, i, depthLeft, n int) int {
	t.spans[n].Start = i
	end := t.cborInside(data, i, depthLeft, n)
	t.spans[n].End = end
	return end
}

// cborInside records only the descendants of n. cbor records n itself, because its span
// includes the item's tags, which may precede i.
func (t *pathTree) cborInside(data []byte, i, depthLeft, n int) int {
	if t.isLeaf(n) {
		return skipCBOR(data, i, depthLeft)
	}
	major, count, next := cborhead.Read(data, i)
	switch {
	case next < 0:
		return next
	case major == cborhead.Tag:
		if kind, _ := cborext.KindOf(data[i:]); kind != cborext.Other {
			return skipCBOR(data, i, depthLeft)
		}
		if kind := messageKind(data, i); kind == cborext.Message || kind == cborext.EnumValue {
			return skipCBOR(data, i, depthLeft)
		}
		return walkTagged(data, count, next, depthLeft, func(i, depthLeft int) int { return t.cborInside(data, i, depthLeft, n) })
	case major == cborhead.Array:
		below := t.elements(n)
		return walkCBOR(data, next, depthLeft, major, count, func(k, i int) int {
			if k == below.index {
				return t.cbor(data, i, depthLeft-1, below.next())
			}
			return skipCBOR(data, i, depthLeft-1)
		})
	case major == cborhead.Map:
		below := 0
		return walkCBOR(data, next, depthLeft, major, count, func(k, i int) int {
			switch {
			case k%2 == 0:
				end := skipCBOR(data, i, depthLeft-1)
				if end >= 0 {
					below = t.cborMember(data, i, end, n)
				}
				return end
			case below == 0:
			case t.spans[below].Start == 0:
				return t.cbor(data, i, depthLeft-1, below)
			default:
				t.spans[below].Start = -1 // a duplicate key is not found
			}
			return skipCBOR(data, i, depthLeft-1)
		})
	}
	return skipCBOR(data, i, depthLeft)
}

// cborMember is like member but takes the encoded key data[i:end].
func (t *pathTree) cborMember(data []byte, i, end, n int) int {
	major, _, next := cborhead.Read(data, i)
	key := data[next:end]
	if major != cborhead.Text {
		x, _, _ := parseCBORKey(data, i) // nil if it does not decode
		text, ok := textKey(x)
		if !ok {
			return 0
		}
		key = []byte(text)
	}
	return t.member(n, key)
}

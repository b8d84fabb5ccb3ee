package codec

import (
	"slices"
	"sync"

	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// An Index speeds up repeated lookups in one value. [Value.Get] scans the whole value on every
// call, whereas an Index caches offsets within the arrays and objects that a path traverses.
// The cache takes at most a quarter of the value's size. An Index is safe for concurrent use.
type Index struct {
	value Value

	mu    sync.Mutex
	used  bool                 // Get was called before; a single lookup needs no cache
	valid bool                 // the value is well-formed
	parts map[int]*indexedPart // arrays and objects by start offset
}

// NewIndex returns an index of v.
func NewIndex(v Value) *Index { return &Index{value: v} }

// Value returns the indexed value.
func (x *Index) Value() Value { return x.value }

// Get is equivalent to [Value.Get] on the indexed value.
func (x *Index) Get(path ...string) (Value, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.value.Codec()
	inCBOR := isCBORBased(c)
	_, inJSON := c.(JSON)
	indexable := inJSON || inCBOR
	if !x.used || len(path) == 0 || !indexable {
		x.used = true
		return x.value.Get(path...)
	}
	data := x.value.Bytes()
	if x.parts == nil {
		x.parts = make(map[int]*indexedPart)
		_, x.valid = x.value.Get()
	}
	if !x.valid {
		return Value{}, false
	}
	at := Span{0, len(data)}
	if !inCBOR {
		at.Start = jsontext.SkipSpace(data, 0)
	}
	for len(path) > 0 {
		p := x.parts[at.Start]
		if p == nil && at.End-at.Start > indexStep {
			p = indexPart(data[:at.End], at.Start, inCBOR)
			x.parts[at.Start] = p
		}
		if p == nil || p.fullScan {
			return x.value.part(at.Start, at.End).Get(path...)
		}
		var ok bool
		if at, ok = p.find(data[:at.End], path[0], inCBOR); !ok {
			return Value{}, false
		}
		path = path[1:]
	}
	return x.value.part(at.Start, at.End), true
}

// indexStep is roughly the number of bytes scanned to find an array element. Smaller parts
// are not indexed.
const indexStep = 4 << 10

// minMemberSize is the smallest average member size for which an object is indexed. An entry
// takes about 100 bytes.
const minMemberSize = 400

// indexedPart holds the offsets of an array's elements or an object's members.
type indexedPart struct {
	fullScan bool            // not indexed; lookups scan the whole part
	elements []indexMark     // sampled array elements in order, starting with element 0
	count    int             // array length
	members  map[string]Span // object members; a zero Span marks a duplicate key, which does not decode
}

// indexMark is the offset of an array element.
type indexMark struct{ number, at int }

// indexPart indexes the value at i in well-formed data.
func indexPart(data []byte, i int, inCBOR bool) *indexedPart {
	p := new(indexedPart)
	size := len(data) - i
	members := 0
	element := func(n, i int) int {
		if n == 0 || i-p.elements[len(p.elements)-1].at >= indexStep {
			p.elements = append(p.elements, indexMark{n, i})
		}
		p.count = n + 1
		return skipItem(data, i, inCBOR)
	}
	// With too many members the rest of the scan is wasted, but it happens only once.
	member := func(key []byte, i int) int {
		end := skipItem(data, i, inCBOR)
		members++
		if members <= size/minMemberSize {
			if p.members == nil {
				p.members = make(map[string]Span)
			}
			span := Span{i, end}
			if _, twice := p.members[string(key)]; twice && inCBOR {
				span = Span{}
			}
			p.members[string(key)] = span
		}
		return end
	}
	switch {
	case !inCBOR && data[i] == '[':
		jsontext.WalkArray(data, i, MaxDepth, element)
	case !inCBOR && data[i] == '{':
		jsontext.WalkObject(data, i, MaxDepth, func(quoted []byte, i int) int { return member(jsontext.UnquoteKey(quoted), i) })
	case !inCBOR:
	default:
		major, n, next := cborhead.Read(data, i)
		switch major {
		case cborhead.Array:
			walkCBOR(data, next, MaxDepth, major, n, element)
		case cborhead.Map:
			var key []byte
			walkCBOR(data, next, MaxDepth, major, n, func(k, i int) int {
				if k%2 == 1 {
					return member(key, i)
				}
				end := skipCBOR(data, i, MaxDepth)
				var isText bool
				key, isText = cborTextKey(data, i, end)
				p.fullScan = p.fullScan || !isText // such a key may collide with the text of another
				return end
			})
		case cborhead.Tag:
			p.fullScan = true
		}
	}
	p.fullScan = p.fullScan || members > size/minMemberSize
	if p.fullScan {
		p.members = nil
	}
	return p
}

// cborTextKey returns the content of the key data[i:end], if that is text.
func cborTextKey(data []byte, i, end int) (text []byte, isText bool) {
	major, _, next := cborhead.Read(data, i)
	if major != cborhead.Text {
		return nil, false
	}
	return data[next:end], true
}

func skipItem(data []byte, i int, inCBOR bool) int {
	if inCBOR {
		return skipCBOR(data, i, MaxDepth)
	}
	return jsontext.SkipValue(data, i, MaxDepth)
}

// find returns the span of the element or member that step selects.
func (p *indexedPart) find(data []byte, step string, inCBOR bool) (Span, bool) {
	if p.members != nil {
		s := p.members[step]
		return s, s != Span{}
	}
	n := arrayIndex(step)
	if n < 0 || n >= p.count {
		return Span{}, false
	}
	k, exact := slices.BinarySearchFunc(p.elements, n, func(m indexMark, n int) int { return m.number - n })
	if !exact {
		k--
	}
	i := p.elements[k].at
	for range n - p.elements[k].number {
		i = skipItem(data, i, inCBOR)
		if !inCBOR {
			i = jsontext.SkipSpace(data, jsontext.SkipSpace(data, i)+1) // after the comma
		}
	}
	return Span{i, skipItem(data, i, inCBOR)}, true
}

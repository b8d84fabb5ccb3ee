package codec

import (
	"iter"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// Strings iterates in order over the string values of data at any depth, excluding keys. It
// yields each decoded string with its span, quotes included. Iteration stops where data is
// malformed or nests deeper than [MaxDepth].
func (JSON) Strings(data []byte) iter.Seq2[Span, string] {
	return func(yield func(Span, string) bool) {
		walkStrings(data, jsontext.SkipSpace(data, 0), MaxDepth, yield)
	}
}

func walkStrings(data []byte, i, depthLeft int, yield func(Span, string) bool) int {
	if i >= len(data) {
		return -1
	}
	switch data[i] {
	case '"':
		end := jsontext.SkipString(data, i)
		if end < 0 || !yield(Span{i, end}, jsontext.Unquote(data[i:end])) {
			return -1
		}
		return end
	case '{':
		return jsontext.WalkObject(data, i, depthLeft, func(_ []byte, i int) int { return walkStrings(data, i, depthLeft-1, yield) })
	case '[':
		return jsontext.WalkArray(data, i, depthLeft, func(_, i int) int { return walkStrings(data, i, depthLeft-1, yield) })
	}
	return jsontext.SkipValue(data, i, depthLeft)
}

// Members calls f for each member of the object in data, in order, with the decoded key and the
// span of the value. The key is valid only during the call. If f returns false, the iteration
// stops. Members reports whether data is one well-formed object and f never returned false.
func (JSON) Members(data []byte, f func(key []byte, value Span) bool) bool {
	start := jsontext.SkipSpace(data, 0)
	if start >= len(data) || data[start] != '{' {
		return false
	}
	end := jsontext.WalkObject(data, start, MaxDepth, func(quoted []byte, i int) int {
		key := jsontext.UnquoteKey(quoted)
		return visit(data, i, func(s Span) bool { return f(key, s) })
	})
	return end >= 0 && jsontext.SkipSpace(data, end) == len(data)
}

// Elements is like [JSON.Members] for the elements of an array.
func (JSON) Elements(data []byte, f func(element Span) bool) bool {
	start := jsontext.SkipSpace(data, 0)
	if start >= len(data) || data[start] != '[' {
		return false
	}
	end := jsontext.WalkArray(data, start, MaxDepth, func(_, i int) int { return visit(data, i, f) })
	return end >= 0 && jsontext.SkipSpace(data, end) == len(data)
}

// visit calls f with the position of the value at i. It returns the index after the
// value, or -1 to end the walk.
func visit(data []byte, i int, f func(Span) bool) int {
	end := jsontext.SkipValue(data, i, MaxDepth-1)
	if end < 0 || !f(Span{i, end}) {
		return -1
	}
	return end
}

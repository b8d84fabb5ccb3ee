package codec

import (
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// errMapKey rejects keys that a Go map cannot store or look up: arrays, maps, bytes, big
// integers, times and NaN.
var errMapKey = errors.New("map key must be a string, integer, float, bool or null")

var errDuplicateKey = errors.New("duplicate map key")

// isKeyKind reports whether a decoded value may be a map's key.
func isKeyKind(x any) bool {
	switch x := x.(type) {
	case nil, string, int64, uint64, bool:
		return true
	case float64:
		return !math.IsNaN(x)
	}
	return false
}

// textKey returns the JSON form of a map key.
func textKey(key any) (string, bool) {
	switch key := key.(type) {
	case string:
		return key, true
	case int64:
		return strconv.FormatInt(key, 10), true
	case uint64:
		return strconv.FormatUint(key, 10), true
	case bool:
		return strconv.FormatBool(key), true
	}
	return "", false
}

func keyError(key any) error {
	return fmt.Errorf("map key %v of type %T cannot be encoded as JSON", key, key)
}

// parseCBORKey decodes the key at i of well-formed data, and also returns the index after it. It rejects a container
// or an array without expanding it.
func parseCBORKey(data []byte, i int) (key any, end int, err error) {
	kind, _ := cborext.KindOf(data[i:])
	isContainer := kind == cborext.Other && isCBORContainer(data, i)
	if kind == cborext.KindArray || isContainer {
		return nil, 0, errMapKey
	}
	p := cborParser{data: data}
	key, end = p.value(i)
	if p.err == nil && !isKeyKind(key) {
		return nil, 0, errMapKey
	}
	return key, end, p.err
}

// isCBORContainer reports whether the item at i is a list or a map, apart from its tags.
func isCBORContainer(data []byte, i int) bool {
	major, _, next := cborhead.Read(data, i)
	if major == cborhead.Tag {
		return isCBORContainer(data, next)
	}
	return major == cborhead.Array || major == cborhead.Map
}

package wire

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"weak"
)

const (
	// MinSharedCatalog is the encoded size from which a catalog's functions are worth sharing.
	MinSharedCatalog = 1 << 10

	// maxExpansion limits the bytes that are hashed, as a multiple of the encoded size. Many offers can refer to one
	// long text, so a small catalog could otherwise take minutes.
	maxExpansion = 32
)

// A FunctionsDigest identifies a list of offers, regardless of their order. Unlike the digest in listings, it covers
// everything that routing uses, and no node can craft a list that has the digest of another.
type FunctionsDigest [sha256.Size]byte

// SharedFunctions is the part of a catalog that replicas have in common: its offers. The *remainder* is what each has
// of its own, encoded as a catalog without offers. SharedFunctions is not safe for concurrent use.
type SharedFunctions struct {
	digest    FunctionsDigest
	text      string // the catalog in which the offers were found
	remainder string // of text

	// decoded is weak, so that the offers take no memory while nobody routes by them.
	decoded weak.Pointer[Catalog]
}

// SplitCatalog splits an encoded catalog. It returns nil and text if the catalog is small or malformed, or has anything
// that this version ignores, which joining the parts would lose.
func SplitCatalog(text string) (shared *SharedFunctions, remainder string) {
	if len(text) < MinSharedCatalog {
		return nil, text
	}
	var in tableReader
	catalog, err := in.catalog(text)
	if err != nil || in.skipped || len(catalog.Functions) == 0 {
		return nil, text
	}
	functions := takeFunctions(catalog)
	digest, ok := digestOf(functions.Functions, maxExpansion*len(text))
	encoded, err := AppendCatalog(nil, catalog)
	if !ok || err != nil {
		return nil, text
	}
	remainder = string(encoded)
	return &SharedFunctions{digest: digest, text: text, remainder: remainder, decoded: weak.Make(functions)}, remainder
}

// takeFunctions moves the offers of c to a new catalog. It sorts them, so that routing does not depend on which replica
// was heard of first.
func takeFunctions(c *Catalog) *Catalog {
	functions := &Catalog{Functions: c.Functions}
	c.Functions = nil
	slices.SortStableFunc(functions.Functions, func(a, b Offer) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), slices.Compare(a.Locs, b.Locs))
	})
	return functions
}

// digestOf returns the digest of sorted offers, or false if that would take hashing more than limit bytes.
func digestOf(offers []Offer, limit int) (digest FunctionsDigest, ok bool) {
	hash := sha256.New()
	var entry []byte
	for i := range offers {
		o := &offers[i]
		entry = binary.AppendUvarint(entry[:0], uint64(len(o.Locs)))
		entry = appendKey(entry, o.Name, o.Locs)
		entry = appendKey(entry, o.markedSignature(), []string{o.Doc})
		entry = binary.AppendUvarint(entry, o.options())
		entry = binary.AppendUvarint(entry, uint64(o.Slots))
		limit -= len(entry)
		if limit < 0 {
			return digest, false
		}
		hash.Write(entry)
	}
	return FunctionsDigest(hash.Sum(nil)), true
}

// IsRemainder reports whether [SharedFunctions.Join] would keep all of text.
func IsRemainder(text string) bool {
	var in tableReader
	catalog, err := in.catalog(text)
	return err == nil && !in.skipped && len(catalog.Functions) == 0
}

// Digest returns the digest, which is always computed from the offers and never taken from a peer.
func (s *SharedFunctions) Digest() FunctionsDigest { return s.digest }

// Size returns about how many bytes the encoded offers take.
func (s *SharedFunctions) Size() int { return len(s.text) - len(s.remainder) }

// Catalog returns an immutable catalog that has only the offers. It returns the same one as long as a caller holds it.
func (s *SharedFunctions) Catalog() *Catalog {
	functions := s.decoded.Value()
	if functions == nil {
		catalog, _ := DecodeCatalog(s.text) // SplitCatalog has decoded it before
		functions = takeFunctions(catalog)
		s.decoded = weak.Make(functions)
	}
	return functions
}

// Join returns the encoded catalog that consists of the offers and remainder.
func (s *SharedFunctions) Join(remainder string) (string, error) {
	if remainder == s.remainder {
		return s.text, nil
	}
	catalog, err := DecodeCatalog(remainder)
	if err != nil {
		return "", err
	}
	catalog.Functions = s.Catalog().Functions
	text, err := AppendCatalog(nil, catalog)
	return string(text), err
}

package cluster

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"sync"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Selection is the part of a listing that its caller wants. The zero value is the whole.
type Selection struct {
	prefix string
	known  map[string]bool // the digests of the lists of functions that the caller has; nil if it uses no digests
}

// SelectionOf reads [wire.HeaderPrefix] and [wire.HeaderCatalogs]. The first takes precedence.
func SelectionOf(headers map[string]string) Selection {
	s := Selection{prefix: headers[wire.HeaderPrefix]}
	if digests, ok := headers[wire.HeaderCatalogs]; ok && s.prefix == "" {
		s.known = make(map[string]bool)
		for digest := range strings.SplitSeq(digests, ",") {
			s.known[strings.TrimSpace(digest)] = true
		}
	}
	return s
}

// A ListedMember is a member in a listing.
type ListedMember struct {
	MemberInfo
	Catalog string // the digest of its functions, if the caller uses digests

	functions *functionList
}

// fill sets the functions of m, unless the caller has them. It must be called in the order of the listing, because only
// the first member with a digest gets the list.
func (s Selection) fill(m *ListedMember) {
	m.Functions = []registry.FunctionInfo{}
	if s.known[wire.NoCatalogs] {
		return
	}
	if s.known != nil {
		m.Catalog = m.functions.digest()
		if s.known[m.Catalog] {
			return
		}
		s.known[m.Catalog] = true
	}
	m.Functions = m.functions.withPrefix(s.prefix)
}

// A functionList is the functions of a node at one time. It may be used without memberTable.mu.
type functionList struct {
	withPrefix func(prefix string) []registry.FunctionInfo
	digest     func() string
}

func newFunctionList(withPrefix func(string) []registry.FunctionInfo) *functionList {
	return &functionList{withPrefix, sync.OnceValue(func() string { return digestOf(withPrefix("")) })}
}

// digestOf returns a digest that does not depend on the order of the functions, in which replicas may differ.
func digestOf(functions []registry.FunctionInfo) string {
	var sum [12]byte
	var text []byte
	for _, f := range functions {
		text = fmt.Appendf(text[:0], "%s\x00%q\x00%s\x00%s", f.Name, f.Locs, f.Signature, f.Doc)
		hash := sha256.Sum256(text)
		for i := range sum {
			sum[i] += hash[i]
		}
	}
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// offering returns a test for the members that have a function whose name begins with prefix. An empty prefix selects
// all members, also those without functions.
func (ls *Listing) offering(prefix string) func(*Member) bool {
	if prefix == "" {
		return func(*Member) bool { return true }
	}
	nodes := ls.routes.NodesWithPrefix(prefix)
	return func(m *Member) bool { return nodes[&m.Node] }
}

// offersWithPrefix returns the offers whose names begin with prefix.
func offersWithPrefix(offers []wire.Offer, prefix string) (matching []wire.Offer) {
	if prefix == "" {
		return offers
	}
	for i := range offers {
		if strings.HasPrefix(offers[i].Name, prefix) {
			matching = append(matching, offers[i])
		}
	}
	return matching
}

package registry

// A Lineage is the place of a call among an outermost call and the calls that are nested in it.
type Lineage struct {
	Tree  uint32 // the same for all of them; 0 until the outermost call has made a request
	Depth int    // 0 for the outermost call
}

// SameTree reports whether two different calls have the same outermost call.
func (l Lineage) SameTree(other Lineage) bool { return l.Tree != 0 && l.Tree == other.Tree }

// A CallScope knows the lineage of a running call. It is safe for concurrent use.
type CallScope interface {
	Lineage() Lineage
}

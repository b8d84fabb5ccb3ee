package wire

import "encoding/binary"

// A tlvList is the state of a list of optional fields, each of which is a TLV: a tag, a length and a value. A receiver skips
// unknown odd tags and rejects unknown even ones. A layout describes each field once:
//
//	for c.beginTLVs(); c.nextPass(); {
//		if c.tlv(2, "node", r.Node != "") {
//			c.text(&r.Node)
//		}
//	}
//
// A writer makes one pass, and runs the body of each field that is present. A reader needs further passes only for tags
// that are repeated, unknown or in another order.
type tlvList struct {
	// sections selects the form of GOSSIP, whose TLVs fill the frame and have no count. A receiver may skip any of them.
	sections bool
	started  bool // The first pass has started.

	// count is the number of TLVs that a writer has written, or that a reader has yet to read. A reader of sections
	// cannot know that number, so it keeps count at 1 until its data ends.
	count int

	// tag and tagAt are the tag and the offset of the current TLV. tag is 0 before the first.
	tag   uint64
	tagAt int

	// Only a writer uses these.
	countAt int // the offset of the count, which is filled in at the end
	start   int // the size of the frame before the current value

	// Only a reader uses these. While outer is not nil, the reader's data ends with the current value.
	outer   []byte // the data around the current value
	next    uint64 // the tag after the current TLV; 0 if there is none, or it is malformed
	seen    uint64 // a bitmask of the tags that have been read
	matched bool   // This pass has read a field.
}

// beginTLVs starts a list.
func (c *coder) beginTLVs() {
	t := &c.tlvs
	*t = tlvList{}
	if c.reading() {
		t.count = c.r.count("tlvs", 2)
		t.peek(c.r.rest())
	} else {
		t.countAt = len(c.w.buf)
		c.w.buf = append(c.w.buf, 0)
	}
}

// beginSections starts a list of sections.
func (c *coder) beginSections() {
	c.tlvs = tlvList{sections: true, count: btoi(c.reading())}
	c.tlvs.peek(c.r.rest())
}

// nextPass reports whether the layout has to run, or else ends the list. It must stay small enough to be inlined.
func (c *coder) nextPass() bool {
	if c.tlvs.started {
		return c.endPass()
	}
	c.tlvs.started = true
	return true
}

// endPass reports whether another pass is needed.
func (c *coder) endPass() bool {
	t := &c.tlvs
	if !c.reading() {
		if t.count > 0 {
			c.endWrite()
			if !t.sections {
				c.w.fill(t.countAt, t.count)
			}
		}
		return false
	}
	c.endRead()
	if !t.matched && t.count > 0 && c.r.err == nil {
		c.skipTLV()
	}
	t.matched = false
	return t.count > 0 && c.r.err == nil
}

// tlv reports whether a field with a tag from 1 to 63 is to be coded now. name is for errors, and present for a writer. It
// must stay small enough to be inlined.
func (c *coder) tlv(tag uint64, name string, present bool) bool {
	return (present || c.tlvs.next == tag) && c.step(tag, name)
}

// step ends the current TLV and begins one with the given tag, unless a reader has another next.
func (c *coder) step(tag uint64, name string) bool {
	t := &c.tlvs
	if !c.reading() {
		c.beginWrite(tag)
		return true
	}
	if t.next != tag {
		return false
	}
	c.endRead()
	c.beginRead()
	if t.seen&(1<<tag) != 0 {
		c.r.fail(name, "is duplicated")
	}
	t.seen |= 1 << tag
	t.matched = true
	c.field = name
	return c.r.err == nil
}

// repeat is called before entry i of a field that has a TLV for each.
func (c *coder) repeat(i int) {
	t := &c.tlvs
	if c.reading() {
		t.seen &^= 1 << t.tag
	} else if i > 0 {
		c.beginWrite(t.tag)
	}
}

// beginWrite ends the current TLV, if there is one, and begins another.
func (c *coder) beginWrite(tag uint64) {
	t, f := &c.tlvs, c.w
	if t.count > 0 {
		c.endWrite()
	}
	t.count++
	t.tag = tag
	t.tagAt = len(f.buf)
	f.buf = append(f.buf, byte(tag), 0)
	t.start = f.Size()
}

func (c *coder) endWrite() { c.w.fill(c.tlvs.tagAt+1, c.w.Size()-c.tlvs.start) }

// beginRead limits the reader to the value of the next TLV.
func (c *coder) beginRead() {
	t, d := &c.tlvs, &c.r
	field := "tlvs"
	if t.sections {
		field = "sections"
	} else {
		t.count--
	}
	t.tagAt = d.pos
	t.tag = d.uvarint(field)
	t.outer = d.enter(field)
	t.peek(t.outer[d.pos+d.left():])
}

// endRead checks that the current TLV, if there is one, has been read to its end.
func (c *coder) endRead() {
	if t := &c.tlvs; t.outer != nil {
		c.r.leave(t.outer)
		t.outer = nil
	}
}

// peek finds the next tag in the data that follows the current TLV.
func (t *tlvList) peek(data []byte) {
	if t.sections && len(data) == 0 {
		t.count = 0
	}
	t.next = 0
	if t.count > 0 {
		t.next, _ = binary.Uvarint(data)
	}
}

// skipTLV handles a TLV that the layout lacks.
func (c *coder) skipTLV() {
	t := &c.tlvs
	c.beginRead()
	if t.tag%2 == 0 && !t.sections {
		c.r.fail("tlvs", "has unknown required tag %d", t.tag)
	}
	c.rest()
	c.endRead()
}

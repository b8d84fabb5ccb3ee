package wire

import (
	"maps"
)

// headers codes a TLV for each header.
func (c *coder) headers(r *Request) {
	if !c.reading() {
		var scratch [8]string
		for i, key := range appendSortedKeys(scratch[:0], r.Headers) {
			c.repeat(i)
			c.w.str(key)
			c.w.str(r.Headers[key])
		}
		return
	}
	c.repeat(0)
	t := &c.tlvs
	if c.r.data[t.tagAt] != tagHeader { // a longer encoding of the tag
		c.r.header(r, c.rest(), true)
		return
	}
	c.r.data = t.outer // read all consecutive ones, which the cache may have
	c.r.pos = t.tagAt
	t.count -= c.r.headers(r, t.count+1) - 1
	t.peek(c.r.rest())
	c.r.data = c.r.data[:c.r.pos]
}

// headers reads up to remaining consecutive header TLVs and returns how many it read.
func (d *frameReader) headers(r *Request, remaining int) int {
	cached := &d.cache.headers
	start := d.rest()
	if size := len(cached.encoded); r.Headers == nil && 0 < cached.tlvCount && cached.tlvCount <= remaining &&
		size <= len(start) && string(start[:size]) == cached.encoded {
		d.pos += size
		r.Headers = cached.headers
		return cached.tlvCount
	}
	n, first := 0, r.Headers == nil
	for ; n < remaining && d.at(tagHeader); n++ {
		d.uvarint("tlvs")
		d.header(r, d.bytes("tlvs"), n == 0)
	}
	if first && n > 0 && d.err == nil {
		cached.store(start[:len(start)-d.left()], n, r.Headers)
	}
	return n
}

// header reads one header. If shared is set, r.Headers may be cached and is cloned first.
func (d *frameReader) header(r *Request, data []byte, shared bool) {
	in := frameReader{kind: d.kind, data: data}
	key := in.str("headers")
	value := in.str("headers")
	in.end()
	if in.err != nil {
		d.reject(in.err)
		return
	}
	if _, dup := r.Headers[key]; dup {
		d.fail("headers", "has duplicate key %q", truncate(key))
		return
	}
	if r.Headers == nil {
		r.Headers = make(Headers)
	} else if shared {
		r.Headers = maps.Clone(r.Headers)
	}
	r.Headers[key] = value
}

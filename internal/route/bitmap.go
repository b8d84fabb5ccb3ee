package route

import (
	"math"
	"slices"
)

// A Slot identifies an entry of an [Index]. Later entries have higher slots. It is unrelated to the slots that limit
// concurrent calls.
type Slot uint64

// page returns the number of the 64-slot range that s is in.
func (s Slot) page() uint64 { return uint64(s) / 64 }

// bit returns the mask of s within its page.
func (s Slot) bit() uint64 { return 1 << (s % 64) }

// endOfPages is above the page of every slot.
const endOfPages = math.MaxUint64

// A word holds the slots of one page that are in a set.
type word struct {
	page uint64
	bits uint64
}

// A bitmap is a sparse set of slots. Slots are divided into pages of 64, and only pages with a member take memory. For
// example, {1, 130} is two words: bit 1 of page 0, and bit 2 of page 2. The zero value is empty.
type bitmap struct {
	words []word // the nonempty words, in ascending order of pages
	count int
}

// add adds a slot that is not in b.
func (b *bitmap) add(s Slot) {
	i := searchWords(b.words, s.page())
	if i == len(b.words) || b.words[i].page != s.page() {
		b.words = slices.Insert(b.words, i, word{page: s.page()})
	}
	b.words[i].bits |= s.bit()
	b.count++
}

// remove removes a slot that is in b.
func (b *bitmap) remove(s Slot) {
	i := searchWords(b.words, s.page())
	b.words[i].bits &^= s.bit()
	if b.words[i].bits == 0 {
		b.words = slices.Delete(b.words, i, i+1)
	}
	b.count--
}

func (b *bitmap) clone() bitmap { return bitmap{slices.Clone(b.words), b.count} }

// searchWords returns the index of the first word at or after a page. slices.BinarySearchFunc takes three times as
// long.
func searchWords(words []word, page uint64) int {
	low, high := 0, len(words)
	for low < high {
		if middle := (low + high) / 2; words[middle].page < page {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

// A cursor reads a bitmap in ascending order of pages.
type cursor struct {
	words []word
	at    int // the first word that has not been passed
}

// read returns the bits of a page, and the next page that has any.
func (c *cursor) read(page uint64) (bits, next uint64) {
	if c.at < len(c.words) && c.words[c.at].page < page {
		c.at += searchWords(c.words[c.at:], page)
	}
	if c.at < len(c.words) && c.words[c.at].page == page {
		bits = c.words[c.at].bits
		c.at++
	}
	if c.at == len(c.words) {
		return bits, endOfPages
	}
	return bits, c.words[c.at].page
}

// skipDisjoint advances both cursors while they are at the same page and share no slot, and returns the next page that
// may have a shared one. Two common locs that never occur together, such as two regions, take this loop for every page.
func (c *cursor) skipDisjoint(other *cursor) uint64 {
	a, b := c.words[c.at:], other.words[other.at:]
	n := 0
	for n < len(a) && n < len(b) && a[n].page == b[n].page && a[n].bits&b[n].bits == 0 {
		n++
	}
	c.at += n
	other.at += n
	if n == len(a) || n == len(b) {
		return endOfPages
	}
	return max(a[n].page, b[n].page)
}

// intersect returns the slots of a page that are in all of the bitmaps, and the next page that may have any.
func intersect(cursors []cursor, page uint64) (bits, next uint64) {
	bits = math.MaxUint64
	for i := range cursors {
		found, following := cursors[i].read(page)
		bits &= found
		next = max(next, following)
		if bits == 0 {
			return 0, max(next, cursors[0].skipDisjoint(&cursors[i]))
		}
	}
	return bits, next
}

// intersectMost is like intersect, but lets a slot be absent from up to slack of the bitmaps. It returns every slot if
// slack is too large to be worth counting, so the caller must check each result.
func intersectMost(cursors []cursor, page uint64, slack int) (bits, next uint64) {
	if slack == 0 {
		return intersect(cursors, page)
	}
	var absent [8]uint64 // absent[i] holds the slots that are absent from more than i bitmaps
	if slack >= min(len(cursors), len(absent)) {
		return math.MaxUint64, 0
	}
	next = endOfPages
	for i := range cursors {
		found, following := cursors[i].read(page)
		for j := slack; j > 0; j-- {
			absent[j] |= absent[j-1] &^ found
		}
		absent[0] |= ^found
		next = min(next, following)
	}
	return ^absent[slack], next
}

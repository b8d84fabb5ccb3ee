package wire

import (
	"encoding/binary"
	"math/bits"
)

// wideUvarint is like [binary.Uvarint], but decodes up to eight bytes at once. Request IDs are that wide, and
// a relayed call decodes eight of them.
func wideUvarint(data []byte) (n uint64, size int) {
	const continues = 0x8080808080808080 // the bit of each byte that says another follows
	if len(data) < 8 {
		return binary.Uvarint(data)
	}
	word := binary.LittleEndian.Uint64(data)
	last := ^word & continues
	if last == 0 {
		return binary.Uvarint(data)
	}
	n = word & (last ^ (last - 1)) &^ continues
	// Close the gaps between the groups of 7 bits, then of 14, then of 28.
	n = n&0x007f007f007f007f | n&0x7f007f007f007f00>>1
	n = n&0x00003fff00003fff | n&0x3fff00003fff0000>>2
	n = n&0x000000000fffffff | n&0x0fffffff00000000>>4
	return n, bits.TrailingZeros64(last)/8 + 1
}

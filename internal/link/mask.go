package link

import (
	"crypto/subtle"
	"encoding/binary"

	"github.com/mpreg/mpreg/internal/bulk"
)

// mask masks or unmasks a payload in place. RFC 6455, section 5.3, requires a client to XOR each payload with a
// repeated key of 4 bytes, and the same operation restores the payload.
func mask(payload, key []byte) {
	if len(payload) < repeatedKeyBytes {
		maskSmall(payload, key)
		return
	}
	maskInto(payload, payload, key)
}

// repeatedKeyBytes is the length to which a key is repeated, so that masking can use vector instructions.
const repeatedKeyBytes = 2 << 10

// maskInto stores the masked bytes of src in dst, which is src itself or does not overlap it.
func maskInto(dst, src, key []byte) {
	keys := bulk.Get(repeatedKeyBytes)[:repeatedKeyBytes] // an array would make most senders grow their stack
	for n := copy(keys, key); n < len(keys); n *= 2 {
		copy(keys[n:], keys[:n])
	}
	for done := 0; done < len(src); {
		done += subtle.XORBytes(dst[done:], src[done:], keys)
	}
	bulk.Put(keys)
}

// A maskKey is the key for the next byte of a payload that is masked in pieces.
type maskKey [maskBytes]byte

// advance moves the key past n bytes of the payload.
func (k *maskKey) advance(n int) { *k = maskKey{k[n%4], k[(n+1)%4], k[(n+2)%4], k[(n+3)%4]} }

// appendMasked appends the next piece to dst, which must have the capacity. A large piece is copied and masked in one
// pass.
func (k *maskKey) appendMasked(dst, piece []byte) []byte {
	start := len(dst)
	dst = dst[:start+len(piece)]
	if len(piece) < repeatedKeyBytes {
		copy(dst[start:], piece)
		maskSmall(dst[start:], k[:])
	} else {
		maskInto(dst[start:], piece, k[:])
	}
	k.advance(len(piece))
	return dst
}

// maskSmall implements mask for a payload below repeatedKeyBytes, 8 bytes at a time.
func maskSmall(payload, key []byte) {
	k := uint64(binary.LittleEndian.Uint32(key))
	k |= k << 32
	for ; len(payload) >= 32; payload = payload[32:] { // unrolled, which halves the cost
		binary.LittleEndian.PutUint64(payload, binary.LittleEndian.Uint64(payload)^k)
		binary.LittleEndian.PutUint64(payload[8:], binary.LittleEndian.Uint64(payload[8:])^k)
		binary.LittleEndian.PutUint64(payload[16:], binary.LittleEndian.Uint64(payload[16:])^k)
		binary.LittleEndian.PutUint64(payload[24:], binary.LittleEndian.Uint64(payload[24:])^k)
	}
	for len(payload) >= 8 {
		binary.LittleEndian.PutUint64(payload, binary.LittleEndian.Uint64(payload)^k)
		payload = payload[8:]
	}
	for i := range payload {
		payload[i] ^= key[i%4]
	}
}

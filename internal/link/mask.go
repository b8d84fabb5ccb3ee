package link

import (
	"crypto/subtle"
	"encoding/binary"

	"github.com/mpreg/mpreg/internal/bulk"
)

// mask masks or unmasks a payload with a key of 4 bytes. Repeating the key lets it use vector instructions.
func mask(payload, key []byte) {
	const repeated = 2 << 10
	if len(payload) < repeated {
		unmask(payload, key)
		return
	}
	keys := bulk.Get(repeated)[:repeated] // an array would make most senders grow their stack
	for n := copy(keys, key); n < len(keys); n *= 2 {
		copy(keys[n:], keys[:n])
	}
	for len(payload) > 0 {
		payload = payload[subtle.XORBytes(payload, payload, keys):]
	}
	bulk.Put(keys)
}

// unmask removes the mask of a payload. RFC 6455, section 5.3.
func unmask(payload, key []byte) {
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

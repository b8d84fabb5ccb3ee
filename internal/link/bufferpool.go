package link

import (
	"sync"

	"github.com/mpreg/mpreg/internal/poison"
)

var messageBuffers = sync.Pool{New: func() any { return new([]byte) }}

// GetBuffer returns a pooled buffer in which to encode a message.
func GetBuffer() *[]byte {
	buf, _ := messageBuffers.Get().(*[]byte)
	return buf
}

// PutBuffer recycles a buffer after its message was sent. It drops a large one, which a link may
// still reference and which would pin memory that is rarely needed.
func PutBuffer(buf *[]byte) {
	if cap(*buf) <= LargeMessage {
		poison.Bytes(*buf)
		messageBuffers.Put(buf)
	}
}

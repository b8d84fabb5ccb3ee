package wire

import "strconv"

// ProgressSubprotocol is offered, after another subprotocol, by a client that sees only whole messages, as in a
// browser. It cannot tell a slow transfer from a dead connection unless it gets progress messages.
const ProgressSubprotocol = "mpreg.progress"

// AppendProgress appends a progress message. next is the size of the large message that follows it, or 0.
func AppendProgress(dst []byte, next int) []byte {
	dst = append(dst, `{"role":"progress","bytes":`...)
	dst = strconv.AppendInt(dst, int64(next), 10)
	return append(dst, '}')
}

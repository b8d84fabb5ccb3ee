package link

import (
	"io"

	"github.com/gorilla/websocket"
)

// minCompressSize is the size of the smallest compressed message. Below it, deflate saves no packet.
const minCompressSize = 1 << 10

// compressor writes the messages of a link with permessage-deflate through the websocket library. It is owned by the
// flusher.
type compressor struct {
	ws      *websocket.Conn
	message io.WriteCloser // not nil between the fragments of a message
}

// write writes records, which may end in the middle of a message.
func (c *compressor) write(records []byte) error {
	for len(records) > 0 {
		first, payload, rest := cutRecord(records)
		if err := c.writeFrame(first, payload); err != nil {
			return ignoreCloseSent(err)
		}
		records = rest
	}
	return nil
}

func (c *compressor) writeFrame(first byte, payload []byte) (err error) {
	if c.message == nil {
		c.ws.EnableWriteCompression(len(payload) >= minCompressSize)
		if c.message, err = c.ws.NextWriter(int(first &^ finBit)); err != nil {
			return err
		}
	}
	message := c.message
	if _, err := message.Write(payload); err != nil || first&finBit == 0 {
		return err
	}
	c.message = nil
	return message.Close()
}

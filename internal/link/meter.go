package link

// A Meter lets the owner of a link account for the memory in its buffers, so that it can limit the
// total of all links. Its methods must not block.
type Meter interface {
	// BeginUpload is called by the read loop when a message or frame turns out to be large. head is
	// its beginning. If the result is nil, the message is not metered.
	BeginUpload(head []byte) Upload

	// Rejected replaces Handler.Message for input that was discarded because its Upload failed with
	// err. head is the beginning of a frame, or the outline of a message; see [jsontext.Outline].
	Rejected(kind Kind, head []byte, err error)

	// Queued reports a change in the bytes that the write queue has copied, in steps of 64 KiB. It is
	// called with the link locked. Larger messages are not copied, so their senders account for them.
	Queued(delta int64)
}

// An Upload accounts for one incoming message.
type Upload interface {
	// Grow asks for n more bytes. After an error the link discards the message.
	Grow(n int64) error
	// Release is called before the message is delivered, or when it is discarded.
	Release()
}

// unmetered is the Meter and Upload that allows everything.
type unmetered struct{}

func (unmetered) BeginUpload([]byte) Upload    { return nil }
func (unmetered) Rejected(Kind, []byte, error) {}
func (unmetered) Queued(int64)                 {}
func (unmetered) Grow(int64) error             { return nil }
func (unmetered) Release()                     {}

// beginUpload is like m.BeginUpload, but never returns nil.
func beginUpload(m Meter, head []byte) Upload {
	if upload := m.BeginUpload(head); upload != nil {
		return upload
	}
	return unmetered{}
}

// backlog reports the bytes of a write queue to a Meter, rounded down to a multiple of LargeMessage. The small,
// short-lived queue of a healthy link thus never touches the node's shared counters.
type backlog struct {
	meter    Meter // nil after close
	bytes    int   // the exact size of the copied messages
	reported int   // the rounded size, as last reported to meter
}

func (b *backlog) add(n int) {
	b.bytes += n
	rounded := b.bytes &^ (LargeMessage - 1) // LargeMessage is a power of two
	if rounded != b.reported && b.meter != nil {
		b.meter.Queued(int64(rounded - b.reported))
		b.reported = rounded
	}
}

// close reports an empty queue, and nothing afterwards.
func (b *backlog) close() {
	b.add(-b.bytes)
	b.meter = nil
}

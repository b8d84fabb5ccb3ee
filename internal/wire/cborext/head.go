package cborext

// Head reads the head of the item at i. next is the index after it, or -1 if the head is malformed or has an
// indefinite length.
func Head(data []byte, i int) (major byte, n uint64, next int) { return head(data, i) }

// AppendHead appends the shortest head of an item. major is in the upper three bits.
func AppendHead(dst []byte, major byte, n uint64) []byte { return appendHead(dst, major, n) }

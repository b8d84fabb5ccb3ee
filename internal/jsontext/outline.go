package jsontext

// Limits of an [Outline].
const (
	outlineDepth  = 2
	outlineString = 1 << 10
	outlineSize   = 64 << 10
	outlinePrefix = 5 // bytes
)

// An Outline is an io.Writer that keeps the outer members of a JSON text too large to store, such as
// the ID of a message. It empties containers below the second level and strings over 1 KiB, and
// truncates the result at 64 KiB. It does not validate. The zero value is ready to use.
//
// If the first byte is 0, the text follows a binary prefix, as in a message with attachments. The outline
// omits the prefix and whatever follows the text.
type Outline struct {
	seen    int  // bytes written, up to outlinePrefix
	binary  bool // the first byte was 0
	text    []byte
	depth   int
	quoted  bool
	escaped bool
	start   int // of the current string's content in text
}

// Bytes returns the outline of the text written so far.
func (o *Outline) Bytes() []byte { return o.text }

// Write implements io.Writer. It never fails.
func (o *Outline) Write(p []byte) (int, error) {
	for i := o.skipPrefix(p); i < len(p); i++ {
		if o.binary && o.depth == 0 && len(o.text) > 0 && o.text[0] == '{' { // attachments follow
			break
		}
		if o.quoted {
			if !o.escaped && (o.depth > outlineDepth || o.longString()) {
				i, _ = skipUnescaped(p, i)
			}
			if i < len(p) {
				o.stringByte(p[i])
			}
			continue
		}
		switch c := p[i]; c {
		case '{', '[':
			o.keep(c)
			o.depth++
		case '}', ']':
			o.depth--
			o.keep(c)
		case '"':
			o.keep(c)
			o.quoted, o.start = true, len(o.text)
		case ' ', '\t', '\r', '\n':
		default:
			o.keep(c)
		}
	}
	return len(p), nil
}

// skipPrefix returns the number of bytes at the start of p that belong to a binary prefix.
func (o *Outline) skipPrefix(p []byte) int {
	if o.seen == 0 && len(p) > 0 {
		o.binary = p[0] == 0
	}
	n := min(outlinePrefix-o.seen, len(p))
	if o.seen += n; !o.binary {
		return 0
	}
	return n
}

// stringByte handles a byte after the opening quote of a string.
func (o *Outline) stringByte(c byte) {
	long := o.longString()
	switch {
	case c == '"' && !o.escaped:
		if o.quoted = false; long {
			o.text = o.text[:o.start]
		}
		o.keep(c)
	case !long:
		o.keep(c)
	}
	o.escaped = c == '\\' && !o.escaped
}

func (o *Outline) longString() bool { return len(o.text)-o.start > outlineString }

func (o *Outline) keep(c byte) {
	if o.depth <= outlineDepth && len(o.text) < outlineSize {
		o.text = append(o.text, c)
	}
}

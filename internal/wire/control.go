package wire

import "fmt"

// Cancel tells a node that the client has stopped waiting for the response to request U.
type Cancel struct {
	U string `json:"u"`
}

func (c *Cancel) check(b *fieldChecker) { b.requestID(c.U) }

// DecodeCancel decodes and validates a "cancel" message. Errors are of type *rpcerr.Error.
func DecodeCancel(data []byte) (*Cancel, error) { return decodeAndValidate[Cancel](data) }

// AppendCancel appends a "cancel" message.
func AppendCancel(dst []byte, u string) []byte {
	return append(appendString(append(dst, `{"role":"cancel","u":`...), u), '}')
}

// Auth carries a token for clients that cannot set HTTP headers, such as browsers.
type Auth struct {
	U     string `json:"u"`
	Token string `json:"token"`
}

func (a *Auth) check(b *fieldChecker) {
	b.requestID(a.U)
	b.present("token", a.Token != "")
	b.chars("token", a.Token, maxToken)
}

// DecodeAuth decodes and validates an "auth" message. Errors are of type *rpcerr.Error.
func DecodeAuth(data []byte) (*Auth, error) { return decodeAndValidate[Auth](data) }

// GoawayReason is the reason why a peer stops accepting requests on a link.
type GoawayReason uint8

// GOAWAY reasons. Unknown values decode as GoawayOther.
const (
	GoawayDraining  GoawayReason = 1
	GoawayDuplicate GoawayReason = 2 // there is another link between the two nodes
	GoawayOther     GoawayReason = 3
	GoawayUnused    GoawayReason = 4 // neither peer needs the link
)

// Goaway announces that the sender will send no more requests on the link, and asks the
// peer to do the same.
type Goaway struct {
	Reason  GoawayReason
	Message string // optional, for logging
}

// Goaway writes a GOAWAY frame.
func (f *Frame) Goaway(g *Goaway) {
	f.begin(KindGoaway, 0)
	f.uvarint(uint64(g.Reason))
	f.str(g.Message)
}

// DecodeGoaway decodes the body of a GOAWAY frame. Errors are of type *rpcerr.Error.
func DecodeGoaway(body []byte) (*Goaway, error) {
	d := frameReader{kind: KindGoaway, data: body}
	g := &Goaway{Reason: GoawayOther}
	if n := d.uvarint("reason"); n >= uint64(GoawayDraining) && n <= uint64(GoawayUnused) {
		g.Reason = GoawayReason(n)
	}
	g.Message = d.str("message")
	d.end()
	if d.err != nil {
		return nil, d.err
	}
	return g, nil
}

// maxOthers is the maximum number of URLs in an OTHERS frame.
const maxOthers = 64

// Others writes an OTHERS frame, which gives a client the URLs of other nodes. Clients
// that do not support the frame ignore it.
func (f *Frame) Others(urls []string) {
	f.Reset()
	f.buf = AppendFrameHeader(f.buf, FrameHeader{Kind: KindOthers, Flags: FlagIgnorable})
	f.strs(urls)
}

// DecodeOthers decodes the body of an OTHERS frame. Errors are of type *rpcerr.Error.
func DecodeOthers(body []byte) ([]string, error) {
	d := frameReader{kind: KindOthers, data: body}
	urls := d.names("urls")
	if len(urls) > maxOthers {
		d.fail("urls", "has %d entries (limit %d)", len(urls), maxOthers)
	}
	for i, u := range urls {
		if len(u) > maxURL {
			d.fail(fmt.Sprintf("urls[%d]", i), "has %d bytes (limit %d)", len(u), maxURL)
		}
	}
	d.end()
	if d.err != nil {
		return nil, d.err
	}
	return urls, nil
}

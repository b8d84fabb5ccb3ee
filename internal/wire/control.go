package wire

// Cancel tells a node that the client has stopped waiting for the response to request U.
type Cancel struct {
	U string `json:"u"`
}

func (c *Cancel) check(b *fieldChecker) { b.requestID(c.U) }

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

// maxOthers is the maximum number of URLs in an OTHERS frame.
const maxOthers = 64

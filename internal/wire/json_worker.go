package wire

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Roles of messages from workers. A worker is an external program that executes functions
// for a node over a JSON link.
const (
	RoleServer         = "server"          // a [WorkerNotice]
	RoleInternalAnswer = "internal-answer" // a [WorkerResponse]
)

// Values of [WorkerNotice.What].
const (
	NoticeHello   = "HELLO"
	NoticeGoodbye = "GOODBYE"
	NoticeStatus  = "STATUS"
)

// Results of a successful notice.
const (
	NoticeAdded = "ADDED"
	NoticeGone  = "GONE"
)

// DrainMessage tells a worker that its node has started to drain.
const DrainMessage = `{"role":"draining"}`

// StopMessage asks a worker to register with another node that meets a condition, which is encoded as in a [Move].
func StopMessage(condition string) string {
	return `{"role":"stopping","condition":"` + condition + `"}`
}

// Notice limits, in addition to MaxName. They keep a runaway worker from flooding the
// catalogs of the whole cluster.
const (
	maxNoticeBytes  = 1 << 20 // bytes
	maxNoticeOffers = 1 << 10 // per notice
	maxWorkerLocs   = 64      // per offer
	maxWorkerDoc    = 1 << 12 // characters
)

// WorkerNotice is a "server" message, with which a worker registers or unregisters
// functions or checks that the node is responsive.
type WorkerNotice struct {
	U         string
	What      string        // NoticeHello, NoticeGoodbye or NoticeStatus
	ClusterID string        // may be empty
	Offers    []WorkerOffer // in a GOODBYE, nil unregisters all of the worker's offers
	MaxBytes  int64         // largest call that the worker accepts; 0 if unspecified

	// AnswersCanceled promises a final response to every call when its function has stopped, even after a
	// cancellation. DrainNotice asks for [DrainMessage], and for the node's message limit in the response.
	AnswersCanceled, DrainNotice bool

	// StopNotice asks for [StopMessage] too. It needs DrainNotice.
	StopNotice bool

	// AdaptiveWindow says that the worker's streams follow credit in bytes as well as in items.
	AdaptiveWindow bool

	// Exiting says that a GOODBYE lists offers because they stop, not because their shards are retired.
	Exiting bool

	// AdvertisedURL is set in the HELLO of an original Python mpreg server. Such a server
	// accepts calls only at this URL and ignores those on the link that carried the HELLO.
	AdvertisedURL string
}

// WorkerOffer is a function that a worker runs.
type WorkerOffer struct {
	Function      string   `json:"fun"`
	Locs          []string `json:"locs"`
	Idempotent    bool     `json:"idempotent"`
	Sharded       bool     `json:"sharded,omitempty"`
	Doc           string   `json:"doc"`
	MaxConcurrent int      `json:"max_concurrent"` // 0 means no per-function limit

	// The following fields are hints. One of a wrong type is ignored, so that the function is still registered.

	Accept    json.RawMessage `json:"accept"`
	Signature json.RawMessage `json:"signature"`
	Schema    json.RawMessage `json:"schema"`
	Input     json.RawMessage `json:"input"`
}

// AcceptsCBOR reports whether the function wants every CBOR argument attached, whoever the caller is.
func (o *WorkerOffer) AcceptsCBOR() bool { return string(o.Accept) == `"cbor"` }

// legacyBuiltins are the functions that every original mpreg program advertises. Nodes
// already provide them, so they are dropped from its offers.
var legacyBuiltins = []string{"echo", "echos", "list_peers"}

// DecodeWorkerNotice decodes and validates a "server" message. In the legacy form, "funs"
// lists functions that share the same "locs". Errors are of type *rpcerr.Error.
func DecodeWorkerNotice(data []byte) (*WorkerNotice, error) {
	if len(data) > maxNoticeBytes { // checked first, because decoding greatly expands small entries
		return nil, limitError("server_bytes", maxNoticeBytes, "message with role %q exceeds %d bytes", RoleServer, maxNoticeBytes)
	}
	var in struct {
		U      string `json:"u"`
		Server *struct {
			What      string        `json:"what"`
			ClusterID string        `json:"cluster_id"`
			Offers    []WorkerOffer `json:"offers"`
			Functions []string      `json:"funs"`
			Locs      []string      `json:"locs"`
			MaxBytes  int64         `json:"message_bytes"`

			// Sent only by original mpreg servers. Anything but a list of URLs is ignored.
			Advertised codec.Value `json:"advertised_urls"`

			// Only true is significant in these.
			AnswersCanceled codec.Value `json:"answers_canceled"`
			DrainNotice     codec.Value `json:"drain_notice"`
			StopNotice      codec.Value `json:"stop_notice"`
			AdaptiveWindow  codec.Value `json:"adaptive_window"`
			Exiting         codec.Value `json:"exiting"`
		} `json:"server"`
	}
	if err := decode(data, &in); err != nil {
		return nil, err
	}
	if err := checkID(in.U); err != nil {
		return nil, err
	}
	s := in.Server
	switch {
	case s == nil:
		return nil, errorf(rpcerr.InvalidRequest, "field %q is missing", "server")
	case s.What != NoticeHello && s.What != NoticeGoodbye && s.What != NoticeStatus:
		return nil, errorf(rpcerr.InvalidRequest, "field %q must be %q, %q or %q, not %q",
			"server.what", NoticeHello, NoticeGoodbye, NoticeStatus, truncate(s.What))
	case s.What == NoticeHello && s.Offers == nil && s.Functions == nil:
		return nil, errorf(rpcerr.InvalidRequest, "a %s must list its functions in %q or %q", NoticeHello, "server.offers", "server.funs")
	}
	n := &WorkerNotice{U: in.U, What: s.What, ClusterID: s.ClusterID, Offers: s.Offers, MaxBytes: s.MaxBytes}
	n.AnswersCanceled = isTrue(s.AnswersCanceled)
	n.DrainNotice = isTrue(s.DrainNotice)
	n.StopNotice = isTrue(s.StopNotice)
	n.AdaptiveWindow = isTrue(s.AdaptiveWindow)
	n.Exiting = isTrue(s.Exiting)
	b := fieldChecker{}
	b.chars("server.cluster_id", s.ClusterID, MaxName)
	b.atMost("server.offers", len(s.Offers), maxNoticeOffers, "entries")
	b.atMost("server.funs", len(s.Functions), maxNoticeOffers, "entries")
	b.names("server.funs", s.Functions, maxNoticeOffers)
	b.names("server.locs", s.Locs, maxWorkerLocs)
	if s.MaxBytes < 0 {
		b.fail("server.message_bytes", "must be at least 0")
	}
	for i := range n.Offers {
		b.at("server.offers", i)
		n.Offers[i].validate(&b)
	}
	if b.err != nil {
		return nil, b.err
	}
	if s.Functions != nil && n.Offers == nil {
		n.Offers = []WorkerOffer{}
	}
	for _, name := range s.Functions {
		if !slices.Contains(legacyBuiltins, name) {
			n.Offers = append(n.Offers, WorkerOffer{Function: name, Locs: s.Locs})
		}
	}
	var urls []string
	if s.What == NoticeHello && s.Advertised.Decode(&urls) == nil && len(urls) > 0 {
		n.AdvertisedURL = truncate(urls[0])
	}
	return n, nil
}

func isTrue(v codec.Value) bool { return string(v.Bytes()) == "true" }

func (o *WorkerOffer) validate(b *fieldChecker) {
	b.name("fun", o.Function)
	b.names("locs", o.Locs, maxWorkerLocs)
	b.chars("doc", o.Doc, maxWorkerDoc)
	if o.MaxConcurrent < 0 {
		b.fail("max_concurrent", "must be at least 0")
	}
}

// checkID checks that a request ID is present and within MaxID.
func checkID(u string) error {
	if u == "" {
		return errorf(rpcerr.InvalidRequest, "field %q is missing or empty", "u")
	}
	b := fieldChecker{}
	b.atMost("u", len(u), MaxID, "bytes")
	if b.err != nil {
		return b.err
	}
	return nil
}

// AppendNoticeResponse appends the response to notice u: e if it is non-nil, or else result.
func AppendNoticeResponse(dst []byte, u, result string, e *rpcerr.Error) []byte {
	dst = appendString(append(dst, `{"role":"server-response","u":`...), u)
	if e != nil {
		dst = append(dst, `,"r":null,"error":`...)
		return append(appendError(dst, e), '}')
	}
	dst = appendString(append(dst, `,"r":`...), result)
	return append(dst, `,"error":null}`...)
}

// AppendHelloResponse appends the response to a successful HELLO that includes the node's message limit.
func AppendHelloResponse(dst []byte, u string, maxBytes int64) []byte {
	dst = AppendNoticeResponse(dst, u, NoticeAdded, nil)
	return append(strconv.AppendInt(append(dst[:len(dst)-len("}")], `,"message_bytes":`...), maxBytes, 10), '}')
}

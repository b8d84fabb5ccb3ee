// Package wire encodes and decodes the messages of the mpreg protocol. There are two
// encodings: JSON text, used by simple clients and workers, and the binary frames of
// subprotocol "mpreg.v1", used by nodes and Go clients. docs/protocol specifies both, and
// testdata holds the test vectors.
//
// The encodings share one model. A [Request] is a list of commands (function calls) and
// yields a [Response]. A command may require locs: labels for the data or devices that its
// function needs. An [Event] reports the progress of a request. [Gossip] carries cluster
// membership, and a [Catalog] lists the functions that a node provides.
//
// # Files
//
// The name of a file gives its job:
//
//   - frame*.go is the binary protocol, and json_*.go is the JSON protocol.
//   - value_*.go converts arguments and results to the forms that a peer can read.
//   - The other files declare the messages, and check their limits.
//
// # Decoding and encoding
//
// A receiver first finds a message's type and request ID with [Sniff] (JSON) or
// [DecodeFrameHeader] (binary), then calls the matching Decode function. Gossip relays
// catalogs as their owner encoded them; [DecodeCatalog] and [DecodeDelta] decode those.
// The Append functions encode JSON messages, and the methods of [Frame] encode frames.
//
// The Decode functions validate syntax, limits and required fields. Package plan validates
// references between commands. Every error is an *[rpcerr.Error] that is safe to send to the
// peer.
//
// # Values
//
// Arguments and results are opaque to this package. Their bytes are copied verbatim unless
// the receiver needs another codec, and values in frames are not checked for
// well-formedness. A [Lease] is a placeholder for a result held by the node that produced
// it.
//
// Package-level functions are pure and safe for concurrent use. Their results may alias
// the input where documented.
package wire

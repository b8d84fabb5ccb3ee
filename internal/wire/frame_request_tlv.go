package wire

import (
	"bytes"
	"math"
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Optional frame fields are encoded as TLVs (tag, length, value). A receiver skips unknown
// odd tags and rejects frames with unknown even tags.

// TLV tags of requests.
const (
	tagTraceparent    = 1
	tagNode           = 2
	tagHeader         = 3
	tagCluster        = 4
	tagCaller         = 5
	tagAccept         = 6
	tagU              = 7
	tagStream         = 8
	tagEvents         = 9
	tagWait           = 10
	tagHedge          = 11
	tagSplice         = 12
	tagLease          = 13
	tagCommandOptions = 14
	tagChain          = 16
	tagMayHaveRun     = 17
	tagSharded        = 19
	tagKeyHash        = 21
	tagAttachments    = 23
	tagAuthorizedLocs = 25
	tagLeaseUpdate    = 27
	tagCallerKey      = 29
	tagNesting        = 31
	tagCrashes        = 33
)

// TLV tags of results.
const (
	tagLevels   = 1
	tagSummary  = 3
	tagItems    = 5
	tagLeftOut  = 7
	tagShards   = 9
	tagProgress = 11
)

// requestTLVs writes the optional fields of a request.
func (f *Frame) requestTLVs(id uint64, r *Request) error {
	// The receiver defaults U to the frame ID.
	hasU := r.U != "" && !isDecimal(r.U, id) || r.U == "" && r.ID != 0 && r.ID != id
	execOptions := r.execOptionCount()
	count := len(r.Headers) + execOptions + btoi(r.Caller != nil) + btoi(r.CallerKey != 0) +
		btoi(r.Traceparent != "") + btoi(r.Node != "") + btoi(r.ClusterID != "") + btoi(r.Accept != "") + btoi(hasU)
	f.count(count)
	if count == 0 {
		return nil
	}
	f.stringTLV(tagTraceparent, r.Traceparent)
	f.stringTLV(tagNode, r.Node)
	f.headerTLVs(r.Headers)
	f.stringTLV(tagCluster, r.ClusterID)
	if r.Caller.isAnonymous() {
		f.uvarint(tagCaller)
		f.bytes(anonymousCBOR)
	} else if r.Caller != nil {
		data := r.Caller.encoded
		if data == nil {
			var err error
			if data, err = (codec.CBOR{}).Append(nil, r.Caller); err != nil {
				return errorf(rpcerr.Internal, "cannot encode caller identity: %v", err)
			}
		}
		f.uvarint(tagCaller)
		f.bytes(data)
	}
	f.stringTLV(tagAccept, r.Accept)
	if hasU {
		f.keyTLV(r)
	}
	if execOptions > 0 {
		if err := f.execOptionTLVs(r); err != nil {
			return err
		}
	}
	if r.CallerKey != 0 {
		f.numbersTLV(tagCallerKey, uint64(r.CallerKey))
	}
	return nil
}

// keyTLV writes [Request.Key] without building the string.
func (f *Frame) keyTLV(r *Request) {
	if r.U != "" {
		f.stringTLV(tagU, r.U)
		return
	}
	start := f.beginShortTLV(tagU)
	f.buf = strconv.AppendUint(f.buf, r.ID, 10)
	f.endShortTLV(start)
}

// beginShortTLV begins a TLV of less than 128 bytes, whose length takes one byte. It returns the offset of its content.
func (f *Frame) beginShortTLV(tag byte) (start int) {
	f.buf = append(f.buf, tag, 0)
	return len(f.buf)
}

// endShortTLV fills in the length of the TLV whose content begins at start.
func (f *Frame) endShortTLV(start int) { f.buf[start-1] = byte(len(f.buf) - start) }

// btoi returns 1 if b is true and 0 otherwise.
func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// execOptionCount returns the number of TLVs that execOptionTLVs writes, usually 0.
func (r *Request) execOptionCount() int {
	return len(r.Splices) + btoi(r.Stream) + btoi(r.Events) + btoi(r.WaitForRoute) + btoi(r.Hedge) +
		btoi(r.LeaseThreshold > 0) + btoi(r.MayHaveRun) + btoi(r.KeyHash != 0) + btoi(r.callOptions() != nil) + btoi(r.sharded()) +
		btoi(r.Chain) + btoi(r.Attachments) + btoi(r.AuthorizedLocs != nil) + btoi(r.leaseUpdate() != nil) + btoi(r.Nesting != nil) +
		btoi(r.Crashes != Crashes{})
}

// sharded reports whether r is a CALL for one shard of a fan-out.
func (r *Request) sharded() bool { return len(r.Commands) == 1 && r.Commands[0].Sharded && r.IsCall() }

// callOptions returns the command options of a CALL, or nil. A REQUEST encodes options
// after each command instead.
func (r *Request) callOptions() *CommandOptions {
	if len(r.Commands) != 1 || r.Commands[0].Options == nil || !r.IsCall() {
		return nil
	}
	return r.Commands[0].Options
}

// execOptionTLVs writes the options that control how r is executed and its result delivered.
func (f *Frame) execOptionTLVs(r *Request) error {
	if r.Stream {
		f.numbersTLV(tagStream, clamp(int64(r.Window), maxWindow), clamp(r.WindowBytes, maxWindowBytes))
	}
	if r.Events {
		f.numbersTLV(tagEvents)
	}
	if r.WaitForRoute {
		f.numbersTLV(tagWait)
	}
	if r.Hedge {
		f.numbersTLV(tagHedge, microseconds(r.HedgeAfter()))
	}
	if err := f.spliceTLVs(r); err != nil {
		return err
	}
	if r.LeaseThreshold > 0 {
		f.numbersTLV(tagLease, uint64(r.LeaseThreshold), microseconds(r.LeaseTTL))
	}
	if r.callOptions() != nil {
		var content Frame
		if err := content.commandOptions(&r.Commands[0]); err != nil {
			return err
		}
		f.uvarint(tagCommandOptions)
		f.nested(&content)
	}
	if r.Chain {
		f.numbersTLV(tagChain)
	}
	if r.MayHaveRun {
		f.numbersTLV(tagMayHaveRun)
	}
	if r.Crashes != (Crashes{}) {
		f.numbersTLV(tagCrashes, uint64(r.Crashes.Count), uint64(btoi(r.Crashes.Hedged)))
	}
	if r.sharded() {
		f.numbersTLV(tagSharded)
	}
	if r.KeyHash != 0 {
		f.numbersTLV(tagKeyHash, r.KeyHash)
	}
	if r.Attachments {
		f.numbersTLV(tagAttachments)
	}
	if r.AuthorizedLocs != nil {
		f.listsTLV(tagAuthorizedLocs, r.AuthorizedLocs, r.RequestedLocs)
	}
	if r.Nesting != nil {
		f.nestingTLV(r.Nesting)
	}
	if u := r.leaseUpdate(); u != nil {
		f.leaseUpdateTLV(u)
	}
	return nil
}

// clamp restricts n to [0, limit].
func clamp(n, limit int64) uint64 { return uint64(min(max(n, 0), limit)) }

// numbersTLV writes a TLV of at most two uvarints.
func (f *Frame) numbersTLV(tag byte, numbers ...uint64) {
	start := f.beginShortTLV(tag)
	for _, n := range numbers {
		f.uvarint(n)
	}
	f.endShortTLV(start)
}

// stringTLV writes s as a TLV unless it is empty.
func (f *Frame) stringTLV(tag byte, s string) {
	if s != "" {
		f.buf = append(f.buf, tag)
		f.str(s)
	}
}

// listsTLV writes lists of strings as one TLV.
func (f *Frame) listsTLV(tag uint64, lists ...[]string) {
	size := 0
	for _, list := range lists {
		size += UvarintSize(len(list))
		for _, s := range list {
			size += UvarintSize(len(s)) + len(s)
		}
	}
	f.uvarint(tag)
	f.count(size)
	for _, list := range lists {
		f.strs(list)
	}
}

func (f *Frame) headerTLVs(headers map[string]string) {
	if len(headers) == 0 {
		return // even sorting zero keys has a cost
	}
	var scratch [8]string
	for _, key := range appendSortedKeys(scratch[:0], headers) {
		value := toValidUTF8(headers[key])
		key = toValidUTF8(key)
		f.uvarint(tagHeader)
		f.count(UvarintSize(len(key)) + len(key) + UvarintSize(len(value)) + len(value))
		f.str(key)
		f.str(value)
	}
}

// tagNames maps request tags to their names in errors: the JSON field if there is one, and otherwise the
// name in docs/protocol.
var tagNames = [...]string{
	tagTraceparent: "traceparent", tagNode: "node", tagHeader: "headers", tagCluster: "cluster_id",
	tagCaller: "caller", tagAccept: "accept", tagU: "u", tagStream: "stream", tagEvents: "events",
	tagWait: "wait_for_route", tagHedge: "hedge", tagSplice: "splices", tagLease: "lease",
	tagCommandOptions: "command_options", tagMayHaveRun: "may_have_run", tagSharded: "sharded", tagKeyHash: "key_hash",
	tagChain: "chain", tagAttachments: "attachments", tagAuthorizedLocs: "authorized_locs", tagLeaseUpdate: "lease_update",
	tagCallerKey: "caller_key",
	tagNesting:   "nesting",
	tagCrashes:   "crashes",
}

// requestTLVs reads the optional fields of a request.
func (d *frameReader) requestTLVs(r *Request) {
	var seen uint64 // bitmask of tags
	for remaining := d.count("tlvs", 2); remaining > 0; remaining-- {
		if d.at(tagHeader) {
			remaining -= d.headers(r, remaining)
		}
		if remaining == 0 {
			return
		}
		tag, data := d.uvarint("tlvs"), d.bytes("tlvs")
		switch {
		case d.err != nil:
			return
		case tag == tagHeader: // reached only for a non-minimal encoding of the tag
			d.header(r, data, true)
		case tag == tagSplice:
			d.splice(r, data)
		case tag >= uint64(len(tagNames)) || tagNames[tag] == "":
			d.unknownTag(tag)
		case seen&(1<<tag) != 0:
			d.fail(tagNames[tag], "is duplicated")
		default:
			seen |= 1 << tag
			d.requestTLV(r, tag, data)
		}
	}
}

func (d *frameReader) requestTLV(r *Request, tag uint64, data []byte) {
	field := tagNames[tag]
	switch {
	case tag == tagCaller:
		r.Caller = d.caller(field, data)
		return
	case tag >= tagStream:
		d.nested(data, func() { d.execOption(r, tag, field) })
		return
	}
	if tag == tagAccept {
		r.Accept = d.accept(field, data)
		return
	}
	text := d.toString(field, data)
	switch tag {
	case tagTraceparent:
		r.Traceparent = text
	case tagNode:
		r.Node = text
	case tagCluster:
		r.ClusterID = text
	case tagU:
		r.U = text
	}
}

// accept reads the name of the codec requested for results.
func (d *frameReader) accept(field string, data []byte) string {
	if d.cache.accept == string(data) { // it has passed the check
		return d.cache.accept
	}
	text := d.toString(field, data)
	if text != "" && !isCodecName(text) {
		d.fail(field, "is %q: codec names must be 1 to %d characters from a-z, 0-9, '.', '+' and '-'", truncate(text), maxCodecName)
		return ""
	}
	d.cache.accept = text
	return text
}

// anonymousCBOR is the encoded anonymous caller, which most requests between nodes carry.
var anonymousCBOR = []byte("\xa1\x64name\x60")

// anonymousCaller is shared between requests and must not be modified.
var anonymousCaller = new(Caller)

func (c *Caller) isAnonymous() bool { return c != nil && c.Name == "" && len(c.Claims) == 0 }

// caller reads the caller's identity. The result must not be modified.
func (d *frameReader) caller(field string, data []byte) *Caller {
	if bytes.Equal(data, anonymousCBOR) {
		return anonymousCaller
	}
	if c := d.cache.caller; c != nil && bytes.Equal(data, c.encoded) {
		return c
	}
	c := new(Caller)
	if err := decodeMap(data, c); err != nil {
		d.fail(field, "is malformed: %v", err)
		return nil
	}
	d.cache.caller = NewCaller(c.Name, c.Claims)
	return d.cache.caller
}

// execOption reads the caller key, or one TLV written by Frame.execOptionTLVs.
func (d *frameReader) execOption(r *Request, tag uint64, field string) {
	switch tag {
	case tagStream:
		r.Stream = true
		r.Window, r.WindowBytes = int(d.uvarintMax(field, maxWindow)), int64(d.uvarintMax(field, maxWindowBytes))
	case tagEvents:
		r.Events = true
	case tagWait:
		r.WaitForRoute = true
	case tagHedge:
		r.Hedge, r.HedgeMS = true, milliseconds(d.micros(field))
	case tagLease:
		r.LeaseThreshold, r.LeaseTTL = int64(d.uvarintMax(field, math.MaxInt64)), d.micros(field)
		if r.LeaseThreshold == 0 {
			d.fail(field, "must have a minimum size of at least 1")
		}
	case tagCommandOptions:
		if d.kind != KindCall {
			d.fail(field, "is only allowed in CALL frames")
			return
		}
		r.Commands[0].Options = d.commandOptions()
	case tagChain:
		r.Chain = true
	case tagMayHaveRun:
		r.MayHaveRun = true
	case tagCrashes:
		r.Crashes.Count = uint8(d.uvarintMax(field, math.MaxInt8))
		r.Crashes.Hedged = d.uvarintMax(field, 1) == 1
	case tagSharded:
		if d.kind != KindCall || len(r.Commands[0].Locs) == 0 {
			d.fail(field, "is valid only in a CALL with locs")
			return
		}
		r.Commands[0].Sharded = true
	case tagKeyHash:
		r.KeyHash = d.uvarint(field)
	case tagCallerKey:
		r.CallerKey = uint32(d.uvarintMax(field, math.MaxUint32))
	case tagAttachments:
		r.Attachments = true
	case tagNesting:
		r.Nesting = d.nesting(field)
	case tagLeaseUpdate:
		d.leaseUpdate(r, field)
	case tagAuthorizedLocs:
		r.AuthorizedLocs = d.names(field)
		r.RequestedLocs = d.names(field)
		if r.AuthorizedLocs == nil {
			r.AuthorizedLocs = []string{} // a registration without locs
		}
	}
}

// unknownTag rejects even tags and ignores odd ones.
func (d *frameReader) unknownTag(tag uint64) {
	if tag%2 == 0 {
		d.fail("tlvs", "has unknown required tag %d", tag)
	}
}

// isDecimal reports whether s is the decimal representation of id.
func isDecimal(s string, id uint64) bool {
	var digits [20]byte
	return s == string(strconv.AppendUint(digits[:0], id, 10))
}

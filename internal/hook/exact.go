package hook

// PreferCBOR is an mpreg.CallOption with which Def.Bind chooses CBOR for any types, unless the application has chosen a codec.
// Package mpreg sets it for package exact. Both sides of an exact call have the same Go types, so the forms in which the codecs
// differ cannot matter to it. CBOR is faster, and also carries NaN.
var PreferCBOR any

// OutputHeader has the key with which a generated client asks for the output of a failed call; see package exact. Nested calls
// do not inherit it.
const OutputHeader = "mpreg.call.output"

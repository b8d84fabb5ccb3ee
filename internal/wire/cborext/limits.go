package cborext

import "errors"

// Limited is a CBOR item whose JSON form may take at most MaxBytes. The JSON codec appends that form, and stops with
// ErrTooLarge as soon as it exceeds the limit: an array can be twenty times as large in JSON.
type Limited struct {
	Data     []byte
	MaxBytes int
}

// ErrTooLarge reports that the JSON form of a [Limited] exceeds its limit.
var ErrTooLarge = errors.New("too large")

// Metered is a destination for the CBOR codec. It decodes into Dst, and calls Reserve with the bytes of memory that
// an array will take before it expands that array into untyped lists. An error of Reserve ends the decoding.
type Metered struct {
	Dst     any
	Reserve func(bytes int64) error
}

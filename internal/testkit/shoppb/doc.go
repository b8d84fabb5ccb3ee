// Package shoppb holds protobuf messages for tests. Payment uses the Opaque API.
//
// Generating them needs protoc and google.golang.org/protobuf/cmd/protoc-gen-go.
package shoppb

//go:generate protoc --go_out=. --go_opt=paths=source_relative order.proto
//go:generate protoc --go_out=. --go_opt=paths=source_relative,default_api_level=API_OPAQUE payment.proto

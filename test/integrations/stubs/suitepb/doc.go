// Package suitepb declares functions of the conformance suite as gRPC methods.
//
// Generating it needs protoc, google.golang.org/protobuf/cmd/protoc-gen-go and google.golang.org/grpc/cmd/protoc-gen-go-grpc.
package suitepb

//go:generate protoc --go_out=. --go_opt=paths=source_relative messages.proto calls.proto blocking.proto streams.proto
//go:generate protoc --go-grpc_out=. --go-grpc_opt=paths=source_relative calls.proto blocking.proto streams.proto

// Package echopb has the messages of the contenders that use Protocol Buffers, and the gRPC stubs of
// the network sections.
package echopb

// This needs protoc, protoc-gen-go and protoc-gen-go-grpc.
//go:generate protoc --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative message.proto record.proto order.proto network.proto

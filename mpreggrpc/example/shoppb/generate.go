// Package shoppb has the generated messages and stubs of the example's service.
package shoppb

// This needs protoc, protoc-gen-go and protoc-gen-go-grpc.
//go:generate protoc --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative shop.proto

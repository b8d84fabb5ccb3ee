// Package shoppb has the shop of package services as protobuf messages and gRPC stubs.
package shoppb

// This needs protoc, protoc-gen-go and protoc-gen-go-grpc. The names of the files have a prefix because
// they must be unique among all packages of a program.
//go:generate protoc --go_out=. --go_opt=paths=source_relative shop_parts.proto shop_order.proto shop_decimal.proto shop_row.proto
//go:generate protoc --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative shop.proto

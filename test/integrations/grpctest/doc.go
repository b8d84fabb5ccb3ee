// Package grpctest tests mpreggrpc from the outside, over loopback sockets and with the newest gRPC: with grpc-go's
// interoperability cases, with grpcurl, under an access file, and as the dependency of another module.
package grpctest

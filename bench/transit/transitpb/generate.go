// Package transitpb has the generated messages and stubs of the transit application.
package transitpb

// This needs protoc, protoc-gen-go and protoc-gen-go-grpc.
//go:generate protoc --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative alerts.proto boards.proto fares.proto riders.proto timetable.proto vehicles.proto

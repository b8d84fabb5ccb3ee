// Package evolvepb holds two versions of some protobuf messages for tests, in oldpb and newpb. Each message differs by
// the one change that it is named after.
//
// Generating them needs protoc and google.golang.org/protobuf/cmd/protoc-gen-go.
package evolvepb

//go:generate protoc --go_out=. --go_opt=paths=source_relative oldpb/old_fields.proto oldpb/old_types.proto newpb/new_fields.proto newpb/new_types.proto

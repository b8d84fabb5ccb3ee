// Package memorytest checks that MaxInFlightBytes bounds the memory of a node on every transport, when
// callers send or leave unread ten times that much.
//
// The test measures the live heap in fake time. The benchmark runs the node as a process of its own,
// and reports its peak resident memory above idle as a multiple of the limit:
//
//	go test ./test/memorytest -run '^$' -bench . -benchtime 1x
//
// On Linux it also checks that an upload through a relay needs little memory in every process, and
// completes while the nodes drain. To upload 10 GiB and print each process's peak resident memory:
//
//	go test ./test/memorytest -run Upload -v -upload.mib=10240
//
// It also overloads nodes that have default settings and a hard memory limit. For ten times their memory:
//
//	go test ./test/memorytest -run HardLimit -v -limit.times=10 -limit.mib=1024
package memorytest

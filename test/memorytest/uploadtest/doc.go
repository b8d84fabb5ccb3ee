// Package uploadtest checks that an upload through a relay needs little memory in every process, whatever
// its size, and that it completes while the nodes drain. It runs on Linux. To upload 10 GiB and print each
// process's peak resident memory:
//
//	go test ./test/memorytest/uploadtest -v -upload.mib=10240
package uploadtest

// Package growth measures how a node's costs grow with its cluster. It is a test, because it needs fake time:
//
//	go test ./growth -v -nodes 10,50,200
//
// ../README.md has the method.
package growth

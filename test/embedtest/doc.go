// Package embedtest tests a node inside another service: how both start and stop, and keys and shards with state.
package embedtest

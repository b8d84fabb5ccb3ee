// Package cluster maintains the member list and the links to other nodes.
package cluster

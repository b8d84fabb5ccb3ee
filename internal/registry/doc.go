// Package registry indexes a node's functions by name and locs.
package registry

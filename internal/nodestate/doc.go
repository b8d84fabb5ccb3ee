// Package nodestate holds a node's identity, settings and lifecycle state.
package nodestate

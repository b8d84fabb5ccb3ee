// Package observe delivers events to observers and keeps a node's counters.
package observe

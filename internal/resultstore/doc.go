// Package resultstore keeps intermediate results for commands on other nodes.
package resultstore

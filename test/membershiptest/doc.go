// Package membershiptest tests which nodes form a cluster, and what a node knows when it is alone.
package membershiptest

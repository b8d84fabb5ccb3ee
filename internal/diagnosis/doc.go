// Package diagnosis finds the problems of a cluster in samples of its nodes, and words them. The web UI,
// mpreg top and mpreg doctor all show its problems. It does no I/O and reads no clock.
package diagnosis

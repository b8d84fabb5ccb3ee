// Package diagnosis finds the problems of a cluster in a sample of its nodes, and words them. The web UI,
// mpreg top and mpreg doctor all show its problems. It does no I/O and reads no clock: package survey takes
// the samples for the command line, and the web UI takes its own.
package diagnosis

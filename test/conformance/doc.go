// Package conformance checks that mpreg's guarantees hold on every path that a call can take.
// It contains only tests.
//
// A scenario checks one guarantee. A path combines a caller, an executor and a profile, and a cell
// is one scenario on one path. README.md explains how to print and extend the matrix.
package conformance

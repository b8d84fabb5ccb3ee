// Package hook declares the callbacks through which internal packages call application code:
// authenticators, authorizers, interceptors, observers and tracers. Callbacks may be called
// concurrently.
//
// The types mirror those of package mpreg, which documents and converts them. Struct fields must
// keep the same names and order in both packages.
package hook

//go:build early

package main

import "github.com/mpreg/mpreg"

// registerRecent does nothing: the first two releases have no input streams and no mpregproto.
func registerRecent(*mpreg.Registry) error { return nil }

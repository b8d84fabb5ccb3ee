//go:build firstrelease

package main

import "github.com/mpreg/mpreg"

// addMetrics does nothing: the first release has no mpregprom.
func addMetrics(*mpreg.Server) error { return nil }

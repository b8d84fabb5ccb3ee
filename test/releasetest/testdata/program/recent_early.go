//go:build early

package main

import (
	"context"
	"errors"

	"github.com/mpreg/mpreg"
)

// registerRecent does nothing: the first two releases have no input streams and no mpregproto.
func registerRecent(*mpreg.Registry) error { return nil }

func serveSlices(context.Context, string) error { return errors.ErrUnsupported }
func printSlices(context.Context, string) error { return errors.ErrUnsupported }

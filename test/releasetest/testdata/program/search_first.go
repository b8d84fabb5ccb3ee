//go:build firstrelease

package main

import (
	"context"
	"errors"
)

func search(context.Context, string) error { return errors.New("the first release has no AtEach") }

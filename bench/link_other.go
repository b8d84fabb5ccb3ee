//go:build !linux

package main

import "errors"

func emulate(link) (network, error) { return network{}, errors.ErrUnsupported }

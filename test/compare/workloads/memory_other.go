//go:build !linux

package main

import "errors"

const canLimitMemory = false

func limitMemory(int) error { return errors.New("a hard memory limit needs Linux") }

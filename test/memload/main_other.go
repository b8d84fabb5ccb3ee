//go:build !linux

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "memload: a hard memory limit needs Linux")
	os.Exit(2)
}

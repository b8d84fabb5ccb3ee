//go:build !unix

package main

import "os"

// notifyReplace relays nothing, because this system has no signal to spare.
func notifyReplace(chan<- os.Signal) {}

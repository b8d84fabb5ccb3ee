package testkit

import (
	"flag"
	"runtime"
	"strconv"
)

// OverlapWaits raises the default of -parallel, which is the number of processors, for a package whose parallel
// tests mostly wait for real timers. TestMain calls it before the flags are parsed.
func OverlapWaits() {
	_ = flag.Set("test.parallel", strconv.Itoa(4*runtime.GOMAXPROCS(0))) // the flag exists, and takes a number
}

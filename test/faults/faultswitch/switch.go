// Package faultswitch turns on one of the faults in a program. The command in test/faults adds a copy of this file to the
// module that it tests, so the file may import only the standard library.
//
// The settings are in the environment, so that they apply while packages are initialized, and in the subprocesses of a test.
package faultswitch

import (
	"os"
	"strconv"
	"sync/atomic"
)

const (
	// FaultVariable has the number of the fault that is on. Numbers start at 1.
	FaultVariable = "PLANTED_FAULT"

	// LogVariable names a file, which gets a line with the number of each fault that would have had an effect.
	LogVariable = "PLANTED_FAULT_LOG"
)

// The results of [State]. They are not booleans, because the result of a comparison fits every boolean type, and a bool does not.
const (
	Off = iota
	On
)

var (
	planted, _ = strconv.Atoi(os.Getenv(FaultVariable))
	logFile    = os.Getenv(LogVariable)
	logged     [1 << 20]atomic.Bool // far more than a module has faults; the unused part takes no memory
)

// State returns whether a fault is On or Off. It is safe for concurrent use, and allocates only to log a fault.
func State(fault int) int {
	if logFile != "" && !logged[fault].Load() && !logged[fault].Swap(true) {
		log(fault)
	}
	if fault == planted {
		return On
	}
	return Off
}

// log writes at once, because a process can end without notice. If that fails, the fault is reported as unreached.
func log(fault int) {
	if f, err := os.OpenFile(logFile, os.O_APPEND|os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteString(strconv.Itoa(fault) + "\n")
		_ = f.Close()
	}
}

// Package symptom finds what is wrong with one node: callers are refused, a function fails, is slow or hangs, something is
// not running, or a resource is near its limit. It reports harm, and not mere change.
//
// The node reports its symptoms in its status. Package diagnosis lists them and package mpregprom exports them, so the
// problem list and the alerts agree.
//
// Read monitor.go first. The rules for functions are in function.go, and each of them reads the function's window.
package symptom

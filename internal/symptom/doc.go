// Package symptom finds what is wrong with one node, whatever the cause: callers are refused, a function is slower than
// it used to be, something is not running, or a resource is near its limit.
//
// The node reports its symptoms in its status. Package diagnosis lists them and package mpregprom exports them, so the
// problem list and the alerts agree.
package symptom

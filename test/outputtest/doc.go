// Package outputtest checks that errors, left_out, events and explanations cost in proportion to the request, however
// wide it is and however deeply its calls are nested. Its benchmarks run each case at a usual size and at ten times that.
package outputtest

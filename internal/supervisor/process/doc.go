// Package process keeps child processes running and makes them exit with this program.
//
// A child's standard input is a pipe that is never written to. The [Pool] closes it to request an
// exit, and every operating system closes it if this program is killed. So a process that reads its
// standard input never outlives this program.
//
// On Unix, each child leads a process group, which is killed when the child exits. On Linux, the
// group is also killed when this program is.
//
// Start may be called concurrently; call Stop once after that, and then Wait.
package process

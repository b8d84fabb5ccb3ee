// Package process runs a child process, makes it exit with this program, and says why it ended.
//
// A child's standard input is a pipe that is never written to. [Process.Stop] closes it to request an
// exit, and every operating system closes it if this program is killed. So a process that reads its
// standard input never outlives this program.
//
// On Unix, each child leads a process group, which is killed when the child exits. On Linux, the
// group is also killed when this program is.
package process

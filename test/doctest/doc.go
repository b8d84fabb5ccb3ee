// Package doctest tests the manual. It compiles and runs the Go, Python, JavaScript and shell code that
// the Markdown files show, and checks that their links, names, variables and options exist.
//
// In a "console" block, a line that starts with "$ " is a command, "> " continues it, and the following
// lines are its output, in which "..." matches any text.
//
// Each Python, JavaScript and TypeScript block of a guide is a complete program. It is type-checked and run
// against a wheel or an npm package that is installed outside the repository. A comment four spaces after a
// statement is its output. A worker keeps running for the rest of its page, and the console blocks of its
// section call it. A Python block that begins with "# NAME.py" gets that name, and pytest runs it if that is a test's.
// test/README.md lists the tools that these tests need.
package doctest

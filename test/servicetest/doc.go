// Package servicetest tests the code that mpreggen generates, with direct Go calls as the oracle. It also runs the code
// of docs/guides/services.md.
package servicetest

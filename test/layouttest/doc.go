// Package layouttest checks the rules of docs/ARCHITECTURE.md that the compiler cannot: the direction
// of imports, encapsulation, and that public types match their internal mirrors.
package layouttest

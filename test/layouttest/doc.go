// Package layouttest checks the rules of docs/ARCHITECTURE.md that the compiler cannot: the direction of imports, which
// layers_test.go defines, encapsulation, and that public types match their internal mirrors. It checks the names on that
// page too. It also checks that the library does not keep the linker from removing a program's unused methods, that no
// test makes Go compile the library again, and that the module type-checks for other systems. Finally, it checks the
// names of release archives and the Go versions of the workflows.
package layouttest

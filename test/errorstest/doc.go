// Package errorstest checks that errors.Is and errors.As give the same answer wherever a function
// ran. It is a package of its own because mpreg.RegisterError affects the whole process, and these
// tests register errors such as io.EOF.
package errorstest

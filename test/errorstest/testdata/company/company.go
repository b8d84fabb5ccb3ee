// Package company has the helpers through which all teams register their errors.
package company

import "github.com/mpreg/mpreg"

// Register registers err and returns it. It is a literal, whose name in a stack trace starts with "init".
var Register = func(code mpreg.Code, err error) error {
	mpreg.RegisterError(code, err)
	return err
}

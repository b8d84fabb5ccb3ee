// Program prints the package of an error that it registers.
package main

import (
	"fmt"
	"io"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/apperr"
)

func main() {
	mpreg.RegisterError(2001, io.EOF)
	for id := range apperr.Registered() {
		fmt.Print(id.Package)
	}
}

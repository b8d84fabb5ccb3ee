package plan

import (
	"fmt"
	"strings"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// AttributeMismatch returns e, the error of one of commands. It marks e as an error about a result if
// the argument that could not be decoded consists of a reference. The provider cannot do that, because
// it does not know where its arguments came from.
func AttributeMismatch(e *rpcerr.Error, commands []wire.Command) *rpcerr.Error {
	pointer, ok := undecodableArgument(e)
	if !ok {
		return e
	}
	for i := range commands {
		cmd := &commands[i]
		isElement := cmd.FansOut() && strings.HasPrefix(e.Command, cmd.Name+"[")
		if (cmd.Name == e.Command || isElement) && cmd.Refs.Has(pointer) {
			return e.AboutResult()
		}
	}
	return e
}

// undecodableArgument returns the pointer to the argument that e rejects for its type.
func undecodableArgument(e *rpcerr.Error) (pointer string, ok bool) {
	if e.Code != rpcerr.InvalidArgument || e.Executed != rpcerr.ExecutedNo {
		return "", false
	}
	// Only the message tells this from a failed validation, whose subject may be a user's data that
	// an earlier command has passed through.
	if !strings.HasPrefix(e.Message, "cannot decode ") {
		return "", false
	}
	if keyword, ok := e.Details["keyword"].(string); ok {
		return FormatPointer("kwargs", keyword), true
	}
	index, ok := e.Details["argument"].(int64)
	return fmt.Sprintf("/args/%d", index), ok
}

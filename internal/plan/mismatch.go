package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// AttributeMismatch returns e, the error of one of commands. It marks e as an error about a result if
// a reference supplied the value that could not be decoded. The provider cannot do that, because it does
// not know where its arguments came from.
//
// A failed validation is never marked. Its subject may be a user's data that an earlier command has
// passed through.
func AttributeMismatch(e *rpcerr.Error, commands []wire.Command) *rpcerr.Error {
	path, ok := undecodablePath(e)
	if !ok {
		return e
	}
	suppliedValue := func(ref wire.Ref) bool { return covers(ref.Pointer, path) }
	for i := range commands {
		cmd := &commands[i]
		isElement := cmd.FansOut() && strings.HasPrefix(e.Command, cmd.Name+"[")
		if (cmd.Name == e.Command || isElement) && slices.ContainsFunc(cmd.Refs, suppliedValue) {
			return e.AboutResult()
		}
	}
	return e
}

// undecodablePath returns the path to the value that e rejects for its type, such as args[0].items[1].
func undecodablePath(e *rpcerr.Error) (string, bool) {
	path, ok := e.Details[rpcerr.DetailUndecodable].(string)
	if !ok || e.Code != rpcerr.InvalidArgument || e.Executed != rpcerr.ExecutedNo {
		return "", false
	}
	if path != "" && path[0] != '[' {
		path = "." + path
	}
	if keyword, ok := e.Details["keyword"].(string); ok {
		return "kwargs." + keyword + path, true
	}
	index, ok := e.Details["argument"].(int64)
	return fmt.Sprintf("args[%d]%s", index, path), ok
}

// dotted rewrites items[1] as items.1, because a JSON pointer does not distinguish indexes from keys.
var dotted = strings.NewReplacer("[", ".", "]", "")

// covers reports whether a JSON pointer names the value at path, or a value that contains it.
func covers(pointer, path string) bool {
	tokens, err := ParsePointer(pointer)
	if err != nil {
		return false
	}
	prefix := dotted.Replace(strings.Join(tokens, "."))
	return strings.HasPrefix(dotted.Replace(path)+".", prefix+".")
}

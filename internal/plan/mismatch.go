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
// passed through. A reference to the caller's own literals is not about a result either, even if its path is missing.
func AttributeMismatch(e *rpcerr.Error, commands []wire.Command) *rpcerr.Error {
	if source, ok := e.Details[detailReference].(string); ok && e.IsAboutResult() && echoesLiterals(commands, source) {
		return e.WithDetail(rpcerr.DetailBadResult, false)
	}
	pointer, ok := undecodableValue(e)
	if !ok {
		return e
	}
	suppliedValue := func(ref wire.Ref) bool {
		return strings.HasPrefix(pointer+"/", ref.Pointer+"/") && !echoesLiterals(commands, ref.Command)
	}
	// Only the items of an input stream are decoded while the function runs. Any other such error is that of a nested call.
	isOwn := e.Executed == rpcerr.ExecutedNo || e.Details["item"] != nil
	for i := range commands {
		cmd := &commands[i]
		// For an element of a fan-out, Executed also covers the other elements, so isOwn does not apply.
		isElement := cmd.FansOut() && strings.HasPrefix(e.Command, cmd.Name+"[")
		if (isElement || (cmd.Name == e.Command && isOwn)) && slices.ContainsFunc(cmd.Refs, suppliedValue) {
			return e.AboutResult()
		}
	}
	return e
}

// echoesLiterals is [wire.Command.EchoesLiterals] for the command with the given name.
func echoesLiterals(commands []wire.Command, name string) bool {
	return slices.ContainsFunc(commands, func(c wire.Command) bool { return c.Name == name && c.EchoesLiterals() })
}

// undecodableValue returns the pointer to the value that e rejects for its type, such as /args/0/items/1.
func undecodableValue(e *rpcerr.Error) (pointer string, ok bool) {
	path, ok := e.Details[rpcerr.DetailUndecodable].([]any)
	if !ok || e.Code != rpcerr.InvalidArgument {
		return "", false
	}
	tokens := []string{"args", fmt.Sprint(e.Details["argument"])}
	if keyword, ok := e.Details["keyword"].(string); ok {
		tokens = []string{"kwargs", keyword}
	}
	if item, ok := e.Details["item"]; ok {
		tokens = append(tokens, fmt.Sprint(item))
	}
	for _, key := range path {
		tokens = append(tokens, fmt.Sprint(key))
	}
	return FormatPointer(tokens...), true
}

package main

import (
	"go/types"
	"slices"
	"strconv"
)

// parameterNames returns a distinct name for each parameter. It is the declared one, unless that is missing or reserved.
func parameterNames(signature *types.Signature, reserved ...string) []string {
	names := declaredNames(signature)
	for i, name := range names {
		switch {
		case isBlank(name) && i == 0:
			name = "ctx"
		case isBlank(name):
			name = "arg" + strconv.Itoa(i)
		}
		names[i] = distinct(name, slices.Concat(reserved, names[:i], names[i+1:])...)
	}
	return names
}

func declaredNames(signature *types.Signature) (names []string) {
	for param := range signature.Params().Variables() {
		names = append(names, param.Name())
	}
	return names
}

func isBlank(name string) bool { return name == "" || name == "_" }

// keywords returns the names by which callers can pass the parameters after the context, or nil if none has a name.
// The fields of a final struct are keywords too, so an earlier parameter with the name of one gets an underscore.
func keywords(signature *types.Signature) []string {
	params := slices.Collect(signature.Params().Variables())[1:]
	if !slices.ContainsFunc(params, func(p *types.Var) bool { return !isBlank(p.Name()) }) {
		return nil
	}
	names := parameterNames(signature)[1:]
	last := len(params) - 1
	fields := fieldKeys(params[last].Type())
	for i, name := range names[:last] {
		names[i] = distinct(name, slices.Concat(fields, names[:i], names[i+1:])...)
	}
	return names
}

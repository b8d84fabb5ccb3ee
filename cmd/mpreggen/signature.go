package main

import (
	"errors"
	"fmt"
	"go/types"
	"iter"
	"slices"
)

var errorType = types.Universe.Lookup("error").Type()

// errInvalid stands for an error of the type checker. The compiler explains it better.
var errInvalid = errors.New(`it refers to a type that does not compile; see what "go build" says about it, or run "go mod tidy"`)

// methodsOf returns the methods of a declared interface, including embedded ones, in the order of their names.
func methodsOf(declared types.Object) ([]*types.Func, error) {
	_, isType := declared.(*types.TypeName)
	iface, isInterface := declared.Type().Underlying().(*types.Interface)
	switch {
	case isIncomplete(declared.Type()):
		return nil, errInvalid
	case !isType || !isInterface || !iface.IsMethodSet():
		return nil, errors.New("not an interface of methods; declare one with the methods that other services may call")
	case isGeneric(declared.Type()):
		return nil, fmt.Errorf("it has type parameters; generate for an instance, as in: type Users = %s[User]", declared.Name())
	case iface.NumMethods() == 0:
		return nil, errors.New("it has no methods; add those that other services may call")
	}
	return slices.Collect(iface.Methods()), nil
}

func isGeneric(t types.Type) bool {
	named, ok := t.(interface{ TypeParams() *types.TypeParamList })
	return ok && named.TypeParams().Len() > 0
}

// isIncomplete reports whether t is invalid, or embeds an invalid interface, whose methods would be missed.
func isIncomplete(t types.Type) bool {
	if iface, ok := t.Underlying().(*types.Interface); ok {
		return slices.ContainsFunc(slices.Collect(iface.EmbeddedTypes()), isIncomplete)
	}
	return t.Underlying() == types.Typ[types.Invalid]
}

// checkMethod returns an error with a remedy if a method has none of the forms of mpreg.Bind.
func checkMethod(fn *types.Func) error {
	const orOmit = ", or generate for an interface without this method"
	params := typesOf(fn.Signature().Params().Variables())
	results := typesOf(fn.Signature().Results().Variables())
	switch {
	case slices.ContainsFunc(slices.Concat(params, results), isIncomplete):
		return errInvalid
	case !fn.Exported():
		return errors.New("an unexported method cannot be called from outside; export it" + orOmit)
	case len(params) == 0 || !isNamed(params[0], "context", "Context"):
		return errors.New("a remote call needs a context; add a context.Context as the first parameter" + orOmit)
	}
	if err := checkParams(params[1:], parameterNames(fn.Signature())[1:]); err != nil {
		return err
	}
	return checkResults(results)
}

func checkParams(params []types.Type, names []string) error {
	streams := 0
	for i, t := range params {
		if isNamed(t, "io", "Reader") {
			streams++
			continue
		}
		if item, ok := streamItem(t); ok {
			streams++
			t = item
		}
		if err := checkValue(t); err != nil {
			return fmt.Errorf("parameter %s: %w", names[i], err)
		}
	}
	if streams > 1 {
		return errors.New("a call can have only one input stream; pass the others as slices")
	}
	return nil
}

func checkResults(results []types.Type) error {
	canFail := len(results) > 0 && types.Identical(results[len(results)-1], errorType)
	if canFail {
		results = results[:len(results)-1]
	}
	if len(results) > 1 {
		return errors.New("a call can have only one result and a final error; return the results in a struct")
	}
	for _, t := range results {
		if item, ok := streamItem(t); ok {
			canFail = true
			t = item
		}
		if types.AssignableTo(t, errorType) {
			return fmt.Errorf("the result %s is an error; return it as the last result, with the type error", describe(t))
		}
		if err := checkValue(t); err != nil {
			return fmt.Errorf("result: %w", err)
		}
	}
	if !canFail {
		return errors.New("a remote call can fail; add an error as the last result")
	}
	return nil
}

// streamItem returns T if t has the shape of an iter.Seq2[T, error].
func streamItem(t types.Type) (item types.Type, ok bool) {
	sequence, ok := t.Underlying().(*types.Signature)
	if !ok || sequence.Params().Len() != 1 || sequence.Results().Len() != 0 {
		return nil, false
	}
	yield, ok := sequence.Params().At(0).Type().Underlying().(*types.Signature)
	if !ok || yield.Params().Len() != 2 || yield.Results().Len() != 1 {
		return nil, false
	}
	returnsBool := types.Identical(yield.Results().At(0).Type(), types.Typ[types.Bool])
	return yield.Params().At(0).Type(), returnsBool && types.Identical(yield.Params().At(1).Type(), errorType)
}

func isNamed(t types.Type, pkg, name string) bool {
	return types.TypeString(types.Unalias(t), nil) == pkg+"."+name
}

// describe returns t as messages show it.
func describe(t types.Type) string { return types.TypeString(t, (*types.Package).Name) }

func typesOf(variables iter.Seq[*types.Var]) (list []types.Type) {
	for v := range variables {
		list = append(list, v.Type())
	}
	return list
}

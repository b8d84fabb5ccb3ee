package main

import (
	"go/types"
	"slices"
)

// is reports whether the underlying type of t is a T.
func is[T types.Type](t types.Type) bool {
	_, ok := t.Underlying().(T)
	return ok
}

// isVerified reports whether each call checks that the marshal methods of t preserve its value. That needs plain data.
func isVerified(t types.Type) bool {
	isIndirect := func(t types.Type) bool {
		basic, isBasic := t.Underlying().(*types.Basic)
		isScalar := isBasic && basic.Info()&(types.IsBoolean|types.IsOrdered) != 0
		return !isScalar && !is[*types.Struct](t) && !is[*types.Slice](t) && !is[*types.Array](t)
	}
	return !contains(t, isIndirect, func(types.Type, field) bool { return true }) && !hasMethod(t, "MarshalCBOR")
}

// isOpaque reports whether t is a struct that has data, but only in unexported fields of its own.
func isOpaque(t types.Type) bool {
	s, isStruct := t.Underlying().(*types.Struct)
	if !isStruct {
		return false
	}
	data := slices.DeleteFunc(fieldsOf(s), field.isLocal)
	isVisible := func(f field) bool { return f.Exported() || f.Embedded() && structOf(f.Type()) != nil }
	return len(data) > 0 && !slices.ContainsFunc(data, isVisible)
}

// cannotArrive reports whether t is opaque, and lacks the methods to be sent anyway.
func cannotArrive(t types.Type) bool {
	return isOpaque(t) && !isMessage(t) && (isOneWay(t) || !encodesItself(t) && !hasBinaryForm(t))
}

// hasBinaryForm reports whether t is sent as bytes unless it has other marshal methods. The codecs prefer any field in JSON.
func hasBinaryForm(t types.Type) bool {
	s, isStruct := t.Underlying().(*types.Struct)
	return isStruct && len(publicPaths(s)) == 0 && hasMethod(t, "MarshalBinary") && hasMethod(t, "UnmarshalBinary") || isNamed(t, "net/url", "Userinfo")
}

// isOneWay reports whether t has a method to write its JSON or text, but none to read that.
func isOneWay(t types.Type) bool {
	return hasMethod(t, "MarshalJSON", "MarshalJSONTo", "MarshalText") && !hasMethod(t, "UnmarshalJSON", "UnmarshalJSONFrom", "UnmarshalText")
}

package main

import (
	"go/types"
	"slices"
	"strings"
)

// The marks after the name of a parameter tell package exact whether its changes return to the caller.
const (
	markChanges  = "*"
	markImplied  = "+" // by -exact
	markReadOnly = "-"
)

// markOf returns the mark of parameter i. It is "" if a method cannot change that, or if the user has yet to decide. Neither
// answer is safe for all methods: one drops changes, and the other reads an argument that a goroutine may own by then.
func (l *lossFinder) markOf(owner string, fn *types.Func, i int) string {
	t, name := fn.Signature().Params().At(i).Type(), parameterNames(fn.Signature())[i]
	subjects := l.subjectsOf(l.src.Types.Scope().Lookup(owner).Type(), fn, name)
	slices.SortStableFunc(subjects, func(a, b string) int { return strings.Count(b, ".") - strings.Count(a, ".") })
	first := slices.IndexFunc(subjects, func(s string) bool { return l.has(readOnlyDirective, s) || l.has(changesDirective, s) })
	var reason string
	switch isDecided := first >= 0; {
	case isNamed(t, "io", "Reader"), !contains(valueOf(t), isReference, l.isWatched):
		return ""
	case isDecided && l.has(readOnlyDirective, subjects[first]):
		return markReadOnly
	case isStream(t):
		reason = "changes to the items of a stream do not reach the caller"
	case slices.ContainsFunc(valueResults(fn.Signature()), isStream):
		reason = "changes do not reach the caller of a method that returns a stream"
	case contains(t, isMutex, l.isWatched):
		reason = "its mutex is not shared with the caller, so concurrent calls would lose updates"
	case isDecided:
		return markChanges
	case l.exact && !contains(t, l.mayCrashReader, l.isWatched):
		return markImplied
	default:
		l.undecided = append(l.undecided, subjects[0])
		return ""
	}
	l.refuse(fn, "%s: %s; return the change instead, if there is one, and add this line\n\t%s %s // drop its changes",
		subjects[0], reason, readOnlyDirective, subjects[0])
	return ""
}

// refuseUndecided asks about all parameters of an interface at once, because one line often covers them.
func (l *lossFinder) refuseUndecided(declared types.Object) {
	if len(l.undecided) == 0 {
		return
	}
	lines := func(directive string, subjects ...string) string {
		return "\n\t" + directive + " " + strings.Join(subjects, "\n\t"+directive+" ")
	}
	readOnly := lines(readOnlyDirective, declared.Name()) + " // except where a more specific line says otherwise"
	if l.exact { // a line for the interface would also drop the changes that the flag implies
		readOnly = lines(readOnlyDirective, l.undecided...)
	}
	l.refuse(declared, "%s: its methods could change their arguments; to drop such changes, add%s\n"+
		"    or, where the caller needs them and no goroutine writes to the argument after the method returns%s",
		declared.Name(), readOnly, lines(changesDirective, l.undecided...))
}

// isReference reports whether a method can write through a value of type t to its caller's memory.
func isReference(t types.Type) bool {
	return is[*types.Pointer](t) || is[*types.Slice](t) || mayBeMap(t)
}

// mayCrashReader reports whether reading a value of type t while a goroutine writes it can end the process.
func (l *lossFinder) mayCrashReader(t types.Type) bool {
	isOwn := func(types.Type, field) bool { return true }
	return mayBeMap(t) || is[*types.Struct](t) && encodesItself(t) && !l.isLibrary(t) && contains(t, isReference, isOwn)
}

// isWatched reports whether a field matters for the changes to an argument. Marshal methods read unexported fields too, but those
// of a protobuf message or of a library's value, such as a time, are not its caller's data.
func (l *lossFinder) isWatched(owner types.Type, f field) bool {
	return (isMutex(f.Type()) || !f.isLocal()) && (f.Exported() || !isMessage(owner) && (!l.isLibrary(owner) || !isOpaque(owner)))
}

// mayBeMap reports whether t is a map, or an any, which may hold one.
func mayBeMap(t types.Type) bool { return is[*types.Map](t) || types.IsInterface(t) }

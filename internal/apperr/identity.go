package apperr

import (
	"fmt"
	"net/url"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// An Identity tells an application error from others with its code, because teams choose their codes independently.
type Identity struct {
	Code    rpcerr.Code `json:"code"`
	Package string      `json:"package"` // the import path of the package that registered the error; empty if unknown
	Name    string      `json:"name"`    // the text of a sentinel, or the name of a type without its package
}

// Matches reports whether a and b are the same error. One of package and name may differ, so that a release can move an error
// or reword it.
func (a Identity) Matches(b Identity) bool {
	return a.Code == b.Code && (a.Package != "" && a.Package == b.Package || a.Name != "" && a.Name == b.Name)
}

// isAnonymous reports whether a is only a code, as that of mpreg.Errorf or of a worker's error is.
func (a Identity) isAnonymous() bool { return a == Identity{Code: a.Code} }

// isBestFit reports whether a received error is restored as r. Among the registrations that it matches, that of its package
// wins. If several fit equally well, none does, because a wrong match is worse than a missing one.
func (r registration) isBestFit(received Identity) bool {
	fits := func(id Identity) bool {
		return id.Matches(received) || id.Code == received.Code && received.isAnonymous()
	}
	switch {
	case !fits(r.Identity):
		return false
	case r.Package == received.Package && !received.isAnonymous():
		return true
	}
	return !slices.ContainsFunc(registrations(), func(other registration) bool { return other.Identity != r.Identity && fits(other.Identity) })
}

// name returns the Name of r. It does not depend on other registrations, which differ between programs.
func (r registration) name() string {
	if r.typ != nil || r.mayStandForType() {
		return r.valueType().Name()
	}
	text := fmt.Sprint(r.sentinel) // survives an Error method that panics
	if e, ok := rpcerr.Find(r.sentinel); ok && rpcerr.IsPublic(r.sentinel) {
		text = e.Message
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}

// registeringPackage returns the package that is being initialized, because teams may share a helper that calls
// mpreg.RegisterError for them. If there is none, it returns the package of that function's caller.
func registeringPackage() (path string) {
	const ownFrames = 4 // runtime.Callers, this function, Register and mpreg.RegisterError
	var stack [256]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(ownFrames, stack[:])])
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		lastSlash := strings.LastIndexByte(frame.Function, '/') + 1
		base, function, _ := strings.Cut(frame.Function[lastSlash:], ".")
		// "init" initializes variables, and "init.0" is a declared function. "init.func1" is a literal that anyone may call.
		if path == "" || function == "init" || strings.TrimRight(function, "0123456789") == "init." {
			path, _ = url.PathUnescape(frame.Function[:lastSlash] + base) // the linker escapes dots
		}
	}
	if info, ok := debug.ReadBuildInfo(); ok && path == "main" {
		path = info.Path
	}
	if path == "main" || strings.HasPrefix(path, "command-line-arguments") {
		return "" // unrelated programs share these, as after "go run file.go"
	}
	return path
}

// Package buildinfo reports the versions that the running program was built from.
package buildinfo

import (
	"cmp"
	"runtime/debug"
	"sync"
)

const (
	module  = "github.com/mpreg/mpreg"
	unknown = "(devel)" // as the go command writes it

	shortCommit = 12 // the digits of a commit in a pseudo-version
)

// Build describes a program.
type Build struct {
	Module   string // the version of the main module, or else "(devel)"
	Version  string // the same, but the commit is preferred to "(devel)"
	Library  string // like Version, for mpreg
	Commit   string // of the main module; empty if unknown
	Modified bool   // the work tree differed from Commit
}

// Current returns the build of this program. It is safe for concurrent use.
var Current = sync.OnceValue(func() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	return Parse(info)
})

// Parse returns the build that info describes.
func Parse(info *debug.BuildInfo) Build {
	b := Build{Module: versionOf(&info.Main), Library: unknown}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	b.Version = b.Module
	if b.Version == unknown && b.Commit != "" {
		b.Version = b.Commit[:min(len(b.Commit), shortCommit)]
		if b.Modified {
			b.Version += "+dirty"
		}
	}
	if info.Main.Path == module {
		b.Library = b.Version
	}
	for _, m := range info.Deps {
		if m.Path == module {
			b.Library = versionOf(m)
		}
	}
	return b
}

func versionOf(m *debug.Module) string { return cmp.Or(m.Version, unknown) }

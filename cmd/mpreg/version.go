package main

import (
	"fmt"
	"runtime"

	"github.com/mpreg/mpreg/internal/buildinfo"
)

type versionCommand struct{ format }

// Help shows an example.
func (*versionCommand) Help() string {
	return `This prints the version of the CLI. Use mpreg status to see a node's version.

  mpreg version -o json`
}

// Run prints the module's version, the commit if the build knows it, the Go
// version and the platform.
func (c *versionCommand) Run(std stdio) error {
	build := buildinfo.Current()
	return c.print(std.out, map[string]any{
		"version": build.Module, "commit": build.Commit, "modified": build.Modified,
		"go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
	}, versionLine(build))
}

func versionLine(build buildinfo.Build) string {
	line := "mpreg " + build.Module
	if build.Commit != "" {
		line += " commit " + build.Commit
	}
	if build.Modified {
		line += " (modified)"
	}
	return fmt.Sprintf("%s %s %s/%s", line, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// version returns the version that this command was built from.
func version() string { return buildinfo.Current().Module }

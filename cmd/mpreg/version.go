package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
)

type versionCommand struct{ format }

// Help shows an example.
func (*versionCommand) Help() string {
	return `This prints the version of the CLI. Use mpreg doctor to see a node's version.

  mpreg version -o json`
}

// Run prints the module's version, the commit if the build knows it, the Go
// version and the platform.
func (c *versionCommand) Run(std stdio) error {
	info := buildInfo()
	settings := settingsOf(info)
	return c.print(std.out, map[string]any{
		"version": version(), "commit": settings["vcs.revision"], "modified": settings["vcs.modified"] == "true",
		"go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
	}, versionLine(info))
}

func buildInfo() *debug.BuildInfo {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info
	}
	return &debug.BuildInfo{}
}

func settingsOf(info *debug.BuildInfo) map[string]string {
	settings := make(map[string]string, len(info.Settings))
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	return settings
}

func versionLine(info *debug.BuildInfo) string {
	settings := settingsOf(info)
	line := "mpreg " + cmp.Or(info.Main.Version, "(devel)")
	if commit := settings["vcs.revision"]; commit != "" {
		line += " commit " + commit
	}
	if settings["vcs.modified"] == "true" {
		line += " (modified)"
	}
	return fmt.Sprintf("%s %s %s/%s", line, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// version returns the version that this command was built from.
func version() string { return cmp.Or(buildInfo().Main.Version, "(devel)") }

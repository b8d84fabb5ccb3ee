package buildinfo_test

import (
	"runtime/debug"
	"testing"

	"github.com/mpreg/mpreg/internal/buildinfo"
)

func TestParse(t *testing.T) {
	const mpreg, commit = "github.com/mpreg/mpreg", "0123456789abcdef"
	library := []*debug.Module{{Path: "example.com/other", Version: "v9.0.0"}, {Path: mpreg, Version: "v0.3.0"}}
	edited := []debug.BuildSetting{{Key: "vcs.revision", Value: commit}, {Key: "vcs.modified", Value: "true"}}
	for name, test := range map[string]struct {
		info debug.BuildInfo
		want buildinfo.Build
	}{
		"unknown": {debug.BuildInfo{}, buildinfo.Build{Module: "(devel)", Version: "(devel)", Library: "(devel)"}},
		"the command": {
			debug.BuildInfo{Main: debug.Module{Path: mpreg, Version: "v0.3.0"}},
			buildinfo.Build{Module: "v0.3.0", Version: "v0.3.0", Library: "v0.3.0"},
		},
		"an application": {
			debug.BuildInfo{Main: debug.Module{Path: "example.com/app", Version: "v2.1.0"}, Deps: library, Settings: edited[:1]},
			buildinfo.Build{Module: "v2.1.0", Version: "v2.1.0", Library: "v0.3.0", Commit: commit},
		},
		"only a commit": {
			debug.BuildInfo{Main: debug.Module{Path: "example.com/app", Version: "(devel)"}, Deps: library, Settings: edited},
			buildinfo.Build{Module: "(devel)", Version: "0123456789ab+dirty", Library: "v0.3.0", Commit: commit, Modified: true},
		},
	} {
		if got := buildinfo.Parse(&test.info); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}

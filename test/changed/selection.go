package main

import (
	"maps"
	"path"
	"slices"
	"strings"
)

const self = "test/changed"

// wholeTree lists the packages whose tests walk the whole repository, so that any change can affect them.
var wholeTree = []string{self, "test/doctest", "test/layouttest"}

// indirect has the paths that tests use although their Go files do not name them. A key is a word that they mention, or a
// suite that runs scripts from other directories.
var indirect = map[string][]string{
	"testkit.Python":        {"clients/python"},
	"testkit.BarePython":    {"clients/python"},
	"testkit.CurrentPython": {"clients/python"},
	"testkit.NodeJS":        {"clients/js", "test/clienttest/testdata/ws.mjs"},
	"testkit.NodeModules":   {"clients/js"},
	"mpreggen":              {"cmd/mpreggen"},
	"test/clienttest":       {"internal/config/dotenv/testdata", "internal/wire/testdata"},
	"test/kubetest":         {"cmd/mpreg", "cmd/mpreggen", "deploy", "examples/service"},
}

// A selection is what a change can affect. Its maps give the first reason for each directory.
type selection struct {
	repository
	code       map[string]string // packages that compile to something else
	tests      map[string]string // packages whose tests can have another outcome
	everything string            // why nothing can be ruled out
}

func (r repository) affectedBy(files []string) *selection {
	s := &selection{repository: r, code: make(map[string]string), tests: make(map[string]string)}
	for _, file := range files {
		switch {
		case covers(".ci", file):
			s.everything = file + " is part of the checks"
		case file == ".":
			s.everything = "the changes are unknown"
		case !s.addFile(file) && !isProse(file) && !covers(".github", file):
			s.everything = "no rule covers " + file
		}
	}
	s.addImporters()
	for dir, p := range r {
		if reason := s.reasonToTest(p); reason != "" {
			note(s.tests, dir, reason)
		}
	}
	return s
}

// addFile marks the packages that contain or name a file, which need not exist. It reports whether there are any.
func (s *selection) addFile(file string) (known bool) {
	dir, base := path.Dir(file), path.Base(file)
	changed := file + " changed"
	mark := func(reasons map[string]string, dir, reason string) {
		note(reasons, dir, reason)
		known = true
	}
	// The root has files of all kinds that its package never reads.
	if owner := s.owner(file); owner != nil && !isProse(file) && (owner.dir != "." || isGo(file)) {
		mark(s.tests, owner.dir, changed)
	}
	if isGo(file) && !strings.HasSuffix(file, "_test.go") {
		note(s.code, dir, changed) // also if the package is gone, because others may still import it
	}
	for _, p := range s.repository {
		if (base == "go.mod" || base == "go.sum") && p.module == dir ||
			slices.ContainsFunc(p.embeds, func(pattern string) bool { return covers(pattern, file) }) {
			mark(s.code, p.dir, changed)
		}
		switch {
		case slices.Contains(wholeTree, p.dir): // always selected, so it must not make a file known
		case s.reads(p, file):
			mark(s.tests, p.dir, "uses "+file)
		case p.words[file]: // this may be chance, so it does not make the file known
			note(s.tests, p.dir, "uses "+file)
		}
	}
	return known
}

// reads reports whether the tests of p name a file, or a directory above it.
func (s *selection) reads(p *pkg, file string) bool {
	return slices.ContainsFunc(p.named(), func(pattern string) bool {
		// A command is named to build it, which reasonToTest handles. Its tests and testdata do not matter.
		if named := s.repository[pattern]; named != nil && named.command && covers("cmd", pattern) {
			return false
		}
		return covers(pattern, file)
	})
}

// named returns the paths that the tests of p use.
func (p *pkg) named() []string {
	paths := slices.Collect(maps.Keys(p.paths))
	for key, more := range indirect {
		if key == p.dir || p.words[key] {
			paths = append(paths, more...)
		}
	}
	slices.Sort(paths)
	return paths
}

// addImporters marks each package that imports changed code, nearest first.
func (s *selection) addImporters() {
	dirs := slices.Sorted(maps.Keys(s.repository))
	for queue := slices.Sorted(maps.Keys(s.code)); len(queue) > 0; queue = queue[1:] {
		for _, dir := range dirs {
			if s.code[dir] == "" && slices.Contains(s.repository[dir].imports, queue[0]) {
				s.code[dir] = "imports " + packageName(queue[0])
				queue = append(queue, dir)
			}
		}
	}
}

func (s *selection) reasonToTest(p *pkg) string {
	if reason := s.code[p.dir]; reason != "" {
		return reason
	}
	for _, dir := range p.testImports {
		if s.code[dir] != "" {
			return "its tests import " + packageName(dir)
		}
	}
	if slices.Contains(wholeTree, p.dir) {
		return "reads the whole repository"
	}
	named := p.named()
	for _, dir := range slices.Sorted(maps.Keys(s.code)) {
		if p.packages[dir] || slices.ContainsFunc(named, func(pattern string) bool { return pattern == dir || covers(pattern, dir) }) {
			return "uses " + packageName(dir)
		}
	}
	return s.everything
}

func note(reasons map[string]string, dir, reason string) {
	if reasons[dir] == "" {
		reasons[dir] = reason
	}
}

func packageName(dir string) string {
	if dir == "." {
		return "the root package"
	}
	return dir
}

func isTestdata(file string) bool { return strings.Contains("/"+file, "/testdata/") }

// isGo reports whether a file is the source of a package, or of its tests.
func isGo(file string) bool { return path.Ext(file) == ".go" && !isTestdata(file) }

// isProse reports whether a file is documentation, which only the tests that name it and those of wholeTree read.
func isProse(file string) bool {
	return !isGo(file) && !isTestdata(file) && (path.Ext(file) == ".md" || covers("docs", file))
}

package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A source is a file that gets faults.
type source struct {
	name  string      // relative to the module, with slashes
	lines []lineRange // nil for all
}

func (s source) selects(first, last int) bool {
	return s.lines == nil || slices.ContainsFunc(s.lines, func(r lineRange) bool { return r.first <= last && first <= r.last })
}

func isSource(name string) bool {
	return strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
}

// testSupport matches the files that only tests use. They get faults only if the user names them.
var testSupport = regexp.MustCompile(`(^|/)(test|testdata|testkit|enginetest)/`)

// sources returns the files that the command line selects, sorted by name.
func (c *campaign) sources(ctx context.Context) ([]source, error) {
	named, err := c.module.namedFiles(ctx, c.targets)
	if err != nil {
		return nil, err
	}
	var sources []source
	if len(c.targets) > 0 && c.base == "" {
		for _, name := range slices.Sorted(maps.Keys(named)) {
			sources = append(sources, source{name: name})
		}
		return sources, nil
	}

	base, err := c.module.baseCommit(ctx, c.base)
	if err != nil {
		return nil, err
	}
	c.notef("changes since %.7s", base)
	if sources, err = c.module.changedSources(ctx, base); err != nil {
		return nil, err
	}
	slices.SortFunc(sources, func(a, b source) int { return strings.Compare(a.name, b.name) })
	if len(c.targets) > 0 {
		return slices.DeleteFunc(sources, func(s source) bool { return !named[s.name] }), nil
	}
	return c.compiled(ctx, slices.DeleteFunc(sources, func(s source) bool { return testSupport.MatchString(s.name) }))
}

// compiled omits the files that no test binary would contain. Their faults would all look unreached.
func (c *campaign) compiled(ctx context.Context, sources []source) ([]source, error) {
	var dirs []string
	for _, s := range sources {
		dirs = append(dirs, c.module.absolute(path.Dir(s.name)))
	}
	packages, err := list(ctx, dirs...)
	files := c.module.filesOf(packages)
	return slices.DeleteFunc(sources, func(s source) bool {
		if err == nil && !files[s.name] {
			c.notef("skipping %s: %s", s.name, notCompiled)
		}
		return !files[s.name]
	}), err
}

const notCompiled = "it is in another module, or build constraints exclude it"

// namedFiles returns the set of the files of targets, which are package patterns and names of files.
func (m *module) namedFiles(ctx context.Context, targets []string) (map[string]bool, error) {
	named := make(map[string]bool)
	for _, target := range targets {
		if strings.HasSuffix(target, ".go") {
			name, err := m.namedFile(ctx, target)
			if err != nil {
				return nil, err
			}
			named[name] = true
			continue
		}
		packages, err := m.named(ctx, target)
		if err != nil {
			return nil, err
		}
		maps.Copy(named, m.filesOf(packages))
	}
	return named, nil
}

func (m *module) namedFile(ctx context.Context, target string) (string, error) {
	if !isSource(target) {
		return "", fmt.Errorf("%s is a test; name the code that it tests", target)
	}
	if _, err := os.Stat(target); err != nil {
		return "", err
	}
	file, err := filepath.Abs(target)
	if err != nil {
		return "", err
	}
	packages, err := list(ctx, filepath.Dir(file))
	if err == nil && !m.filesOf(packages)[m.relative(file)] {
		err = fmt.Errorf("cannot use %s: %s", target, notCompiled)
	}
	return m.relative(file), err
}

// filesOf returns the set of the module's files that are compiled into packages.
func (m *module) filesOf(packages []*pkg) map[string]bool {
	files := make(map[string]bool)
	for _, p := range packages {
		for _, name := range p.GoFiles {
			if m.has(p) {
				files[m.relative(filepath.Join(p.Dir, name))] = true
			}
		}
	}
	return files
}

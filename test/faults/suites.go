package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// guidePage has the table of the suites that guard each package. Nearly every test depends on the core of the library, so
// the imports alone would select far too many.
const guidePage = "test/faults/suites.md"

// suites returns the packages whose tests run.
func (c *campaign) suites(ctx context.Context, faults []*fault) (suites []*pkg, err error) {
	if c.tests == "" {
		suites, err = c.defaultSuites(ctx, faults)
	}
	for _, pattern := range strings.FieldsFunc(c.tests, func(r rune) bool { return r == ',' || r == ' ' }) {
		packages, err := c.module.named(ctx, pattern)
		if err != nil {
			return nil, fmt.Errorf("-tests: %w", err)
		}
		if !slices.ContainsFunc(packages, (*pkg).hasTests) {
			return nil, fmt.Errorf("-tests: %s has no tests", pattern)
		}
		suites = append(suites, packages...)
	}
	suites = slices.DeleteFunc(suites, func(p *pkg) bool { return !p.hasTests() || !c.module.has(p) })
	slices.SortFunc(suites, func(a, b *pkg) int { return strings.Compare(a.ImportPath, b.ImportPath) })
	return slices.CompactFunc(suites, func(a, b *pkg) bool { return a.ImportPath == b.ImportPath }), err
}

// defaultSuites returns each package with faults, and the suites in its row of the table. For a package without a row,
// those are the packages that import it.
func (c *campaign) defaultSuites(ctx context.Context, faults []*fault) ([]*pkg, error) {
	page, err := os.ReadFile(c.module.absolute(guidePage))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	table := parseGuide(string(page), c.short)
	var dirs, unlisted []string
	for _, f := range faults {
		dir := path.Dir(f.file)
		row, ok := table.row(dir)
		if !ok {
			unlisted = append(unlisted, path.Join(c.module.Path, dir))
		}
		for _, suite := range append(row, dir) {
			dirs = append(dirs, c.module.absolute(suite))
		}
	}
	slices.Sort(dirs)
	suites, err := list(ctx, slices.Compact(dirs)...)
	if err != nil || unlisted == nil {
		return suites, err
	}
	all, err := list(ctx, c.module.absolute("..."))
	for _, p := range all {
		imports := slices.Concat(p.Imports, p.TestImports, p.XTestImports)
		if slices.ContainsFunc(imports, func(path string) bool { return slices.Contains(unlisted, path) }) {
			suites = append(suites, p)
		}
	}
	return suites, err
}

// A guide maps the directory of a package to those of its suites.
type guide map[string][]string

var quotedName = regexp.MustCompile("`([\\w/]+)`")

// parseGuide reads the table of guidePage. Its last column has the suites that are useful only without -short.
func parseGuide(page string, short bool) guide {
	names := func(cell string) (dirs []string) {
		for _, match := range quotedName.FindAllStringSubmatch(cell, -1) {
			dirs = append(dirs, match[1])
		}
		return dirs
	}
	g := make(guide)
	_, table, _ := strings.Cut(page, "\n| You changed |")
	_, table, _ = strings.Cut(table, "\n")
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		if len(cells) < 4 {
			break
		}
		packages, suites := names(cells[1]), names(cells[2])
		if strings.Contains(cells[1], "root package") {
			packages = append(packages, ".")
		}
		if !short {
			suites = append(suites, names(cells[3])...)
		}
		for _, dir := range packages {
			g[dir] = slices.Clip(suites)
		}
	}
	return g
}

// row returns the suites of a package. A row also covers nested packages, except for that of the root.
func (g guide) row(dir string) (suites []string, ok bool) {
	for {
		if suites, ok = g[dir]; ok || !strings.Contains(dir, "/") {
			return suites, ok
		}
		dir = path.Dir(dir)
	}
}

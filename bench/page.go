package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// page is the name of a file in Markdown that has the tables of sections. Those
// of a section stand between two comments. It is empty if no page is asked for.
// It may also list several names, separated by commas.
type page string

// marks returns the comments around the tables of a section.
func marks(section string) (begin, end string) {
	return "<!-- bench: " + section + " -->\n", "<!-- end of " + section + " -->\n"
}

// has returns an error if the page has no place for a section: it is better to
// know that before everything is measured.
func (p page) has(section string) error {
	if p == "" {
		return nil
	}
	_, _, err := p.with(section).around(section)
	return err
}

// with returns the first of the listed pages that has a place for a section, or else the last.
func (p page) with(section string) (found page) {
	for name := range strings.SplitSeq(string(p), ",") {
		found = page(name)
		if _, _, err := found.around(section); err == nil {
			break
		}
	}
	return found
}

// around returns what stands before and after the tables of a section, with the
// comments.
func (p page) around(section string) (before, after string, err error) {
	text, err := os.ReadFile(string(p))
	if err != nil {
		return "", "", fmt.Errorf("-write: %w", err)
	}
	begin, end := marks(section)
	before, rest, ok := strings.Cut(string(text), begin)
	_, after, closed := strings.Cut(rest, end)
	if !ok || !closed {
		return "", "", fmt.Errorf("-write: %s has no markers for section %s: add these lines\n%s%s", p, section, begin, end)
	}
	return before + begin, end + after, nil
}

// renew replaces the tables of a section. Their plot goes to a file beside the
// page: benchmarks.svg for BENCHMARKS.md.
func (p page) renew(section, text string, tables []table) error {
	if p == "" {
		return nil
	}
	p = p.with(section)
	before, after, err := p.around(section)
	if err != nil {
		return err
	}
	if err := p.write(string(p), before+"\n"+text+after); err != nil {
		return err
	}
	for _, t := range tables {
		if t.plot != "" {
			if err := p.write(p.plotName(), t.plot); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p page) plotName() string {
	dir, name := filepath.Split(string(p))
	return filepath.Join(dir, strings.ToLower(strings.TrimSuffix(name, ".md"))+".svg")
}

func (p page) write(name, text string) error {
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil { //nolint:gosec // everybody may read it
		return fmt.Errorf("-write: %w", err)
	}
	return nil
}

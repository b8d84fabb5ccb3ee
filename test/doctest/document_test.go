package doctest_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// root is the root of the repository.
const root = "../.."

// document is a text in Markdown.
type document struct {
	name string // relative to root
	text string
}

// documents returns the pages of the manual, whose code and names are checked.
func documents(t *testing.T) []document {
	t.Helper()
	names := []string{"README.md", "CONTRIBUTING.md", "SECURITY.md", "test/README.md", "clients/README.md", "examples/service/README.md"}
	for _, pattern := range []string{"docs/*.md", "docs/*/*.md"} {
		found, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("no document matches %s: %v", pattern, err)
		}
		names = append(names, found...)
	}
	list := make([]document, len(names))
	for i, name := range names {
		list[i] = read(t, name)
	}
	return list
}

// markdownFiles returns every Markdown file in the repository, including those of nested modules.
func markdownFiles(t *testing.T) []document {
	t.Helper()
	var list []document
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == ".git" || entry.Name() == "node_modules"):
			return fs.SkipDir
		case !entry.IsDir() && strings.HasSuffix(name, ".md"):
			list = append(list, read(t, name))
		}
		return nil
	})
	if err != nil || len(list) == 0 {
		t.Fatalf("found %d Markdown files: %v", len(list), err)
	}
	return list
}

func read(t *testing.T, name string) document {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return document{name, string(text)}
}

// section returns the text from a heading, which is given without its marks, to
// the next heading.
func (d document) section(t *testing.T, heading string) document {
	t.Helper()
	_, rest, ok := strings.Cut(d.text, "# "+heading+"\n")
	if !ok {
		t.Fatalf("%s has no heading %q", d.name, heading)
	}
	if end := regexp.MustCompile("(?m)^##* ").FindStringIndex(outsideBlocks(rest)); end != nil {
		rest = rest[:end[0]]
	}
	return document{d.name + ", " + heading, rest}
}

// sections splits the text before each heading.
func (d document) sections() (list []document) {
	headings := regexp.MustCompile("(?m)^##* (.*)").FindAllStringSubmatchIndex(outsideBlocks(d.text), -1)
	for i, at := range headings {
		end := len(d.text)
		if i+1 < len(headings) {
			end = headings[i+1][0]
		}
		list = append(list, document{d.name + ", " + d.text[at[2]:at[3]], d.text[at[0]:end]})
	}
	return list
}

var fence = regexp.MustCompile("(?s)(?:^|\n)```([a-z]*)\n(.*?)\n```(?:\n|$)")

// blocks returns the code blocks of a language; "" is for blocks without one.
func (d document) blocks(language string) []string {
	var list []string
	for _, match := range fence.FindAllStringSubmatch(d.text, -1) {
		if match[1] == language {
			list = append(list, match[2])
		}
	}
	return list
}

// block returns the only code block of a language.
func (d document) block(t *testing.T, language string) string {
	t.Helper()
	list := d.blocks(language)
	if len(list) != 1 {
		t.Fatalf("%s has %d blocks of %q, want one", d.name, len(list), language)
	}
	return list[0]
}

// outsideBlocks returns the text with its code blocks replaced by the same
// number of blanks.
func outsideBlocks(text string) string {
	words := regexp.MustCompile(`[^\n]+`)
	return fence.ReplaceAllStringFunc(text, func(block string) string {
		return words.ReplaceAllStringFunc(block, func(line string) string { return strings.Repeat(" ", len(line)) })
	})
}

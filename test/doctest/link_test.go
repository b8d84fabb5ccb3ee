package doctest_test

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	noSlug  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks checks that each relative link in every Markdown file leads to an existing file and heading.
func TestLinks(t *testing.T) {
	testkit.Slow(t)
	for _, d := range markdownFiles(t) {
		for _, target := range localLinks(d) {
			if _, err := os.Stat(filepath.Join(root, target.file)); err != nil {
				t.Errorf("%s: broken link %s: %v", d.name, target.text, err)
				continue
			}
			if target.anchor != "" && !slices.Contains(anchors(read(t, target.file)), target.anchor) {
				t.Errorf("%s: broken link %s: no such heading", d.name, target.text)
			}
		}
	}
}

// TestIndex checks that the index links to every page under docs.
func TestIndex(t *testing.T) {
	index := read(t, "docs/README.md")
	linked := map[string]bool{index.name: true}
	for _, target := range localLinks(index) {
		linked[target.file] = true
	}
	for _, d := range markdownFiles(t) {
		if strings.HasPrefix(d.name, "docs/") && !linked[d.name] {
			t.Errorf("%s does not link to %s", index.name, d.name)
		}
	}
}

// TestSearchTerms checks that the terms that readers search for each occur in a heading.
func TestSearchTerms(t *testing.T) {
	var headings []string
	for _, d := range documents(t) {
		headings = append(headings, heading.FindAllString(outsideBlocks(d.text), -1)...)
	}
	for _, term := range []string{
		"retry", "retries", "timeout", "load balancing", "backpressure", "middleware", "graceful shutdown",
		"authentication", "rate limit",
	} {
		if !slices.ContainsFunc(headings, regexp.MustCompile(`(?i)\b`+term).MatchString) {
			t.Errorf("no heading contains %q", term)
		}
	}
}

// localLink is a link to a file in the repository.
type localLink struct {
	text   string // as written
	file   string // relative to root
	anchor string
}

func localLinks(d document) []localLink {
	var list []localLink
	for _, match := range link.FindAllStringSubmatch(outsideBlocks(d.text), -1) {
		target := localLink{text: match[1], file: d.name}
		if strings.Contains(target.text, "://") {
			continue
		}
		var relative string
		if relative, target.anchor, _ = strings.Cut(target.text, "#"); relative != "" {
			target.file = path.Join(path.Dir(d.name), relative)
		}
		list = append(list, target)
	}
	return list
}

// anchors returns the anchors that a renderer gives to headings.
func anchors(d document) []string {
	var list []string
	for _, match := range heading.FindAllStringSubmatch(outsideBlocks(d.text), -1) {
		slug := noSlug.ReplaceAllString(strings.ToLower(match[1]), "")
		list = append(list, strings.ReplaceAll(slug, " ", "-"))
	}
	return list
}

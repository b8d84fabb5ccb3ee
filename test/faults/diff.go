package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A lineRange includes both of its ends.
type lineRange struct{ first, last int }

// git runs git in the module's directory. It takes no lock, which could make the user's own git command fail.
func (m *module) git(ctx context.Context, args ...string) (string, error) {
	return output(ctx, m.Dir, "git", append([]string{"--no-optional-locks", "--literal-pathspecs"}, args...)...)
}

// baseCommit resolves the commit that the user has named. The default is that of .ci/lib/diff.sh: the commit at which this
// branch left the main one, or the parent of HEAD if nothing has changed since.
func (m *module) baseCommit(ctx context.Context, name string) (string, error) {
	if _, err := m.git(ctx, "rev-parse", "--git-dir"); err != nil {
		return "", fmt.Errorf("cannot find the changes; name packages or files instead: %w", err)
	}
	commit, err := m.git(ctx, "rev-parse", "--verify", "--end-of-options", cmp.Or(name, m.defaultBase(ctx))+"^{commit}")
	switch {
	case err == nil:
		return commit, nil
	case name == "":
		return "", errors.New("the history has no commit to compare with; name packages or files instead")
	}
	return "", fmt.Errorf("-base %s is not a commit", name)
}

func (m *module) defaultBase(ctx context.Context) string {
	for _, branch := range []string{"origin/HEAD", "origin/main", "main", "HEAD"} {
		if base, err := m.git(ctx, "merge-base", "HEAD", branch); err == nil {
			if edited, untracked, err := m.changedFiles(ctx, base); err != nil || len(edited)+len(untracked) > 0 {
				return base
			}
			break
		}
	}
	return "HEAD^"
}

// changedFiles returns the files of the working tree that differ from base.
func (m *module) changedFiles(ctx context.Context, base string) (edited, untracked []string, _ error) {
	split := func(names string) []string { return strings.FieldsFunc(names, func(r rune) bool { return r == 0 }) }
	diff, diffErr := m.git(ctx, "diff", "-z", "--name-only", "--no-renames", "--relative", base, "--")
	others, err := m.git(ctx, "ls-files", "-z", "--others", "--exclude-standard")
	return split(diff), split(others), errors.Join(diffErr, err)
}

// changedSources returns the Go files, other than tests, that have new lines since base.
func (m *module) changedSources(ctx context.Context, base string) (sources []source, _ error) {
	edited, untracked, err := m.changedFiles(ctx, base)
	if err != nil {
		return nil, err
	}
	for _, name := range untracked {
		if isSource(name) {
			sources = append(sources, source{name: name})
		}
	}
	for _, name := range edited {
		if !isSource(name) {
			continue
		}
		// The flags override the user's configuration.
		diff, err := m.git(ctx, "diff", "-U0", "--inter-hunk-context=0", "--no-color", "--no-ext-diff", "--no-textconv", base, "--", name)
		if err != nil {
			return nil, err
		}
		if lines := addedLines(diff); lines != nil {
			sources = append(sources, source{name: name, lines: lines})
		}
	}
	return sources, nil
}

var hunkHeader = regexp.MustCompile(`(?m)^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// addedLines reads the diff of one file, which has no context lines.
func addedLines(diff string) (lines []lineRange) {
	for _, hunk := range hunkHeader.FindAllStringSubmatch(diff, -1) {
		first, _ := strconv.Atoi(hunk[1])
		if n, _ := strconv.Atoi(cmp.Or(hunk[2], "1")); n > 0 {
			lines = append(lines, lineRange{first, first + n - 1})
		}
	}
	return lines
}

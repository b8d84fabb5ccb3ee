package rpcerr_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A listing is a place that repeats facts of [rpcerr.Codes], because it cannot read them.
type listing struct {
	file  string
	where string // for the failure message
	part  string // a pattern whose first group has the list; empty for the whole file

	// entry matches each entry, and its groups, joined by spaces, are compared. If it has a group named "each", the entry
	// stands for one per match of the pattern each in that group.
	entry, each string

	// want is the entry of a code, with the placeholders of expand. Only the codes that pass the filter have one.
	want   string
	filter func(rpcerr.Facts) bool

	others []string // the entries that do not follow from the table
}

func with(traits rpcerr.Trait) func(rpcerr.Facts) bool {
	return func(f rpcerr.Facts) bool { return f.Traits&traits != 0 }
}

const (
	quotedName = "`([a-z_]+)`"
	goName     = `\b([A-Z][a-z]+(?:[A-Z][a-z]+)*)\b`
	jsEntry    = `(\w+): (\d+)`
	rebuild    = `codes, by running "npm run build" in clients/js`
)

var listings = []listing{
	{
		file: "internal/rpcerr/code.go", where: "the constants",
		entry: `(?m)^\t(\w+) +Code = (\d+)`, want: "{Go} {number}",
	},
	{
		file: "errors.go", where: "the constants, whose comments begin with the name",
		entry: `(?m)^\t(\w+) +Code = (\d+)(?: +// (\w+):)?`, want: "{Go} {number} {name}",
	},
	{
		file: "httpstatus.go", where: "the comment of HTTPStatus",
		entry: `(?m)^//\t(\d{3})  (?P<each>.*)`, each: `(?:^| )` + goName, want: "{status} {Go}",
		others: []string{"413 ResourceExhausted"},
	},
	{
		file: "clients/python/mpreg/_errors.py", where: "the constants",
		entry: `(?m)^(\w+): Final = (\d+)`, want: "{PYTHON} {number}",
	},
	{
		file: "clients/python/mpreg/__init__.py", where: "the import from ._errors",
		part: `from \._errors import \(([^)]*)\)`, entry: `\b([A-Z_]+),`, want: "{PYTHON}",
	},
	{
		file: "clients/python/mpreg/__init__.py", where: "__all__",
		part: `__all__ = \[([^]]*)\]`, entry: `"([A-Z_]+)"`, want: "{PYTHON}",
		others: []string{"LARGEST", "THREADS", "WINDOW"},
	},
	{
		file: "clients/js/src/errors.ts", where: "codes",
		part: `const codes = Object\.freeze\(\{([^}]*)\}`, entry: jsEntry, want: "{js} {number}",
	},
	{
		file: "clients/js/mpreg.mjs", where: rebuild,
		part: `const codes = Object\.freeze\(\{([^}]*)\}`, entry: jsEntry, want: "{js} {number}",
	},
	{
		file: "clients/js/mpreg.d.mts", where: rebuild,
		part: `const codes: Readonly<\{([^}]*)\}`, entry: jsEntry, want: "{js} {number}",
	},
	{
		file: "page/files/errors.mjs", where: "rejections",
		part: `const rejections = new Set\(\[([^]]*)\]`, entry: `codes\.(\w+)`, want: "{js}", filter: with(rpcerr.Rejection),
	},
	{
		file: "dashboards/alerts.yml", where: "the outcomes that mpreg:failures:rate5m excludes",
		part: `record: mpreg:failures:rate5m\n.*outcome!~"(.*?)"`, entry: `([a-z_]+)`, want: "{name}", filter: with(rpcerr.Answer),
		others: []string{"ok", "other"},
	},
	{
		file: "dashboards/alerts.yml", where: "the outcomes that mpreg:calls_recovered:rate2m excludes",
		part: `(?s)record: mpreg:calls_recovered:rate2m\n.*?outcome!~"(.*?)"`, entry: `([a-z_]+)`, want: "{name}", filter: with(rpcerr.Answer),
		others: []string{"ok", "canceled", "other"},
	},
	{
		file: "dashboards/alerts.yml", where: "the outcomes that mpreg:call_errors:ratio2m subtracts",
		part: `(?s)record: mpreg:call_errors:ratio2m\n.*?outcome=~"(.*?)"`, entry: `([a-z_]+)`, want: "{name}", filter: with(rpcerr.Answer),
		others: []string{"other"},
	},
	{
		file: "docs/reference/errors.md", where: "the table of codes",
		entry: `(?m)^\| (\d+) \| ` + quotedName + " \\| `mpreg\\.(\\w+)` \\| [^ |]", want: "{number} {name} {Go}",
	},
	{
		file: "docs/reference/errors.md", where: "the codes that count as faults",
		part: `(?s)counts these codes as \[faults\](.*?)\n\n`, entry: quotedName, want: "{name}", filter: with(rpcerr.Fault),
	},
	{
		file: "docs/guides/http.md", where: `the table under "Errors"`,
		part: `(?s)\| Status \| Code \|(.*?)\n\n`, entry: `(?m)^\| (\d{3}) \|(?P<each>.*)`, each: quotedName, want: "{status} {name}",
		others: []string{"413 resource_exhausted", "415 invalid_request", "421 permission_denied"},
	},
	{
		file: "docs/reference/grpc.md", where: `the exceptions under "Status codes"`,
		part: `(?s)\| Cause \| gRPC code \|(.*?)\n\n`, entry: `(?m)^\| (?P<each>.*) \| ` + "`(\\w+)`", each: quotedName, want: "{name} {gRPC}",
		filter: func(f rpcerr.Facts) bool {
			return f.GRPCCode != expand("{Go}", f) && f.Code != rpcerr.NotFound // the table has the causes of NotFound instead
		},
	},
	{
		file: "docs/reference/grpc.md", where: `the sentence "If the handler returns ..."`,
		part: `(?s)If the handler returns (.*?), the caller gets`, entry: goName, want: "{gRPC}", filter: with(rpcerr.SameInGRPC),
	},
	{
		file: "docs/operations/tracing.md", where: "the codes for which the caller is at fault",
		part: `(?s)If the caller is at fault(.*?)\n\n`, entry: quotedName, want: "{name}", filter: with(rpcerr.CallersFault),
	},
	{
		file: "docs/reference/problems.md", where: `the class "Expected error"`,
		part: `(?m)^\| Expected error(.*)`, entry: quotedName, want: "{name}", filter: with(rpcerr.Answer),
	},
}

// expand fills in the facts of a code, with its name as each language spells it.
func expand(template string, f rpcerr.Facts) string {
	camel := regexp.MustCompile(`_.`).ReplaceAllStringFunc(f.Name, func(s string) string { return strings.ToUpper(s[1:]) })
	return strings.NewReplacer(
		"{number}", fmt.Sprint(int64(f.Code)), "{status}", fmt.Sprint(f.HTTPStatus), "{gRPC}", f.GRPCCode,
		"{name}", f.Name, "{PYTHON}", strings.ToUpper(f.Name), "{js}", camel, "{Go}", strings.ToUpper(camel[:1])+camel[1:],
	).Replace(template)
}

// entries returns what the file has.
func (l *listing) entries(t *testing.T) (found []string) {
	data, err := os.ReadFile("../../" + l.file)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(data), "\r\n", "\n")
	if l.part != "" {
		match := regexp.MustCompile(l.part).FindStringSubmatch(text)
		if match == nil {
			t.Fatalf("cannot find %s in %s: update its pattern in listings", l.where, l.file)
		}
		text = match[1]
	}
	entry := regexp.MustCompile(l.entry)
	each := entry.SubexpIndex("each")
	for _, groups := range entry.FindAllStringSubmatch(text, -1) {
		if each < 0 {
			found = append(found, strings.Join(groups[1:], " "))
			continue
		}
		for _, inner := range regexp.MustCompile(l.each).FindAllStringSubmatch(groups[each], -1) {
			groups[each] = inner[1]
			found = append(found, strings.Join(groups[1:], " "))
		}
	}
	return found
}

// TestListingsAgreeWithTable compares in both directions, so it does not matter in which place a new code starts. It reads
// the SDKs as text, so that it needs neither Python nor Node.js.
func TestListingsAgreeWithTable(t *testing.T) {
	for _, l := range listings {
		t.Run(l.file, func(t *testing.T) {
			want := slices.Clone(l.others)
			for _, row := range rpcerr.Codes {
				if l.filter == nil || l.filter(row) {
					want = append(want, expand(l.want, row))
				}
			}
			found := l.entries(t)
			for _, entry := range want {
				if !slices.Contains(found, entry) {
					t.Errorf("%s lacks %q: add it to %s", l.file, entry, l.where)
				}
			}
			for _, entry := range found {
				if !slices.Contains(want, entry) {
					t.Errorf("%s has %q, which does not follow from Codes in internal/rpcerr/code.go: correct that table, or %s",
						l.file, entry, l.where)
				}
			}
		})
	}
}

// The methods of Code find a row by its position.
func TestCodesHaveNoGaps(t *testing.T) {
	for i, row := range rpcerr.Codes {
		if want := rpcerr.NotFound + rpcerr.Code(i); row.Code != want {
			t.Errorf("row %d of Codes has the code %d, want %d", i, row.Code, want)
		}
	}
}

func TestUndefinedCodes(t *testing.T) {
	first, last := rpcerr.Codes[0].Code, rpcerr.Codes[len(rpcerr.Codes)-1].Code
	for _, c := range []rpcerr.Code{-1, 0, first - 1, last + 1, rpcerr.FirstApplicationCode, 1<<32 + first} {
		const anyTrait = ^rpcerr.Trait(0)
		got := fmt.Sprint(c.IsDefined(), c.Has(anyTrait), c.HTTPStatus(), " ", c.String())
		if want := fmt.Sprintf("false false 422 code %d", c); got != want {
			t.Errorf("defined, has traits, status and name: got %q, want %q", got, want)
		}
	}
}

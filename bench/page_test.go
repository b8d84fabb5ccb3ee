package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPage(t *testing.T) {
	name := filepath.Join(t.TempDir(), "PAGE.md")
	begin, end := marks("echo")
	const before, after = "# Title\n", "The rest.\n"
	if err := os.WriteFile(name, []byte(before+begin+"old tables\n"+end+after), 0o600); err != nil {
		t.Fatal(err)
	}
	p := page(name)
	if err := p.has("echo"); err != nil {
		t.Error(err)
	}
	if err := p.has("large"); err == nil || !strings.Contains(err.Error(), "<!-- bench: large -->") {
		t.Errorf("got %v, want an error that has the comment that is missing", err)
	}
	for range 2 { // it can be renewed again, and is found among other pages
		if err := ("README.md," + p + ",README.md").renew("echo", "new tables\n", []table{{plot: "a plot"}, {}}); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{name: before + begin + "\nnew tables\n" + end + after, p.plotName(): "a plot"} {
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
	if got, want := filepath.Base(p.plotName()), "page.svg"; got != want {
		t.Errorf("the plot is %s, want %s", got, want)
	}
	if err := page("").renew("echo", "", nil); err != nil {
		t.Error("no page was asked for:", err)
	}
}

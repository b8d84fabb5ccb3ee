package doctest_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// A typeChange is a function whose parameter has another type in the next release.
type typeChange struct {
	before, after any
	// check is Def.Check with the earlier type.
	check func(context.Context, *mpreg.Client) error
}

func changeOf[Before, After any]() typeChange {
	return typeChange{
		before: func(Before) {},
		after:  func(After) {},
		check:  mpreg.Def[func(context.Context, Before) error]("changed").Check,
	}
}

// TestReleaseChecks verifies what docs/reference/compatibility.md says that each check finds.
func TestReleaseChecks(t *testing.T) {
	testkit.Slow(t)
	install(t)
	type plain struct {
		N int `json:"n"`
	}
	type text struct {
		N string `json:"n"`
	}
	type quoted struct {
		N int `json:"n,string"`
	}
	type tagged struct {
		N int `json:"n" cbor:"m"`
	}
	type bounded struct {
		N int `json:"n" validate:"max=10"`
	}
	for _, row := range []struct {
		name             string
		change           typeChange
		byCommand, byDef bool
	}{
		{"renamed optional field", changeOf[Cart, renamedCart](), true, false},
		{"narrower integer", changeOf[int64, int32](), true, true},
		{"signed integer", changeOf[uint64, int64](), true, false},
		{"range rule", changeOf[plain, bounded](), true, false},
		{"string to time", changeOf[string, time.Time](), true, true},
		{"string to bytes", changeOf[string, []byte](), true, true},
		{"string to addr", changeOf[string, netip.Addr](), true, false},
		{"map keys", changeOf[map[string]int, map[int]int](), true, true},
		{"narrower map keys", changeOf[map[int64]int, map[int8]int](), true, false},
		{"string to string option", changeOf[text, quoted](), true, false},
		{"format of map keys", changeOf[map[string]int, map[netip.Addr]int](), true, false},
		{"cbor tag", changeOf[plain, tagged](), true, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			server := nodetest.Serve(t, mpreg.Config{})
			server.MustRegister("changed", row.change.before)
			t.Setenv("MPREG_URL", server.URL())
			file := filepath.Join(t.TempDir(), "functions.json")
			run(t, "mpreg", "check", "--save", file)
			run(t, "mpreg", "check", file)
			testkit.Must(t, server.Replace("changed", row.change.after))

			output, err := exec.CommandContext(t.Context(), "mpreg", "check", file).CombinedOutput()
			if found := err != nil; found != row.byCommand {
				t.Errorf("mpreg check found the change: got %t, want %t\n%s", found, row.byCommand, output)
			}
			err = row.change.check(t.Context(), server.Client())
			if found := err != nil; found != row.byDef {
				t.Errorf("Def.Check found the change: got %t, want %t (%v)", found, row.byDef, err)
			}
		})
	}
}

// TestReleaseCommands runs the manual's commands, before and after the release is deleted from the saved file.
func TestReleaseCommands(t *testing.T) {
	testkit.Slow(t)
	install(t)
	d := read(t, "docs/reference/cli.md").section(t, "mpreg check")
	t.Chdir(t.TempDir())
	production := nodetest.Serve(t, mpreg.Config{Resources: []string{"release=1"}})
	registerCheckout[Cart](production)
	staging := nodetest.Serve(t, mpreg.Config{Name: "staging", Resources: []string{"release=2"}})
	registerCheckout[renamedCart](staging)

	t.Setenv("MPREG_URL", production.URL())
	run(t, "sh", "-ec", d.block(t, "sh"))
	t.Setenv("MPREG_URL", staging.URL())
	command, output, _ := strings.Cut(strings.TrimPrefix(d.block(t, "console"), "$ "), "\n")
	const wantStatus = "; test $? = 1"
	wantCommand(t, command+wantStatus, "cart[release=1]: no node provides ...")

	saved, err := os.ReadFile("functions.json")
	testkit.Must(t, err)
	edited := strings.ReplaceAll(string(saved), `"release=1"`, "")
	testkit.Must(t, os.WriteFile("functions.json", []byte(edited), 0o600))
	wantCommand(t, command+wantStatus, output)
	wantCommand(t, command+" --node staging"+wantStatus, output)
}

// A failureLog records the failures of a test.
type failureLog struct {
	testing.TB
	text string
}

func (l *failureLog) Errorf(format string, args ...any) { l.text = fmt.Sprintf(format, args...) }

// TestReleaseBreaksContract checks what the guide says that TestContract prints for release 2.
func TestReleaseBreaksContract(t *testing.T) {
	log := &failureLog{TB: t}
	dir := t.TempDir() // a check that wrongly passes would overwrite the file
	testkit.Must(t, os.CopyFS(dir, os.DirFS("testdata")))
	mpregtest.CheckContract(log, filepath.Join(dir, "contract.json"), func(s *mpreg.Server) error {
		registerCheckout[renamedCart](s)
		return nil
	})
	if want, _, _ := strings.Cut(read(t, "docs/guides/releasing.md").block(t, "text"), "..."); !strings.Contains(log.text, want) {
		t.Errorf("got %s, want %s", log.text, want)
	}
}

package releasetest_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/mpreg/mpreg/internal/testkit"
)

const (
	exactFlags = "-exact -prefix shop"
	plainFlags = "-prefix shop"
)

// TestExactCode follows a user of "mpreggen -exact" through an upgrade. Their code must not compile until they run "go generate".
func TestExactCode(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		released := releasedService(t, old, exactFlags)
		module := newServiceModule(t, today, exactFlags, released.code)
		if _, err := module.build(); err == nil || !strings.Contains(err.Error(), "service_mpreg.go") {
			t.Errorf("building the released code with today's library: got %v, want an error in the generated file", err)
		}
		testkit.Must(t, module.generate())
		mixBuilds(t, old, today, map[string]string{"released": released.program, "regenerated": module.mustBuild()}, true)
	})
}

// TestPlainCode is like [TestExactCode] without the flag. That code works with today's library, also beside the release.
func TestPlainCode(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		released := releasedService(t, old, plainFlags)
		const option = "mpreg.Isolated()" // which docs/UPGRADING.md says to delete
		module := newServiceModule(t, today, plainFlags, bytes.ReplaceAll(released.code, []byte(option), nil))
		builds := map[string]string{"released": released.program, "upgraded": module.mustBuild()}
		testkit.Must(t, module.generate())
		builds["regenerated"] = module.mustBuild()
		mixBuilds(t, old, today, builds, false)
	})
}

// Code without -exact has lost something in a lossyCase. It can call a regenerated function in a simpleCase, whose types are their own mirrors.
var (
	lossyCase  = regexp.MustCompile(`Hidden|Empty|Parsed|changed`)
	simpleCase = regexp.MustCompile(` of (Int|Flat) `)
)

// mixBuilds runs the builds as replicas under one prefix, and has each call each through a node of either version.
//
// Regenerated code and the release may refuse each other, but nobody may get a wrong value. The only exceptions are what the
// released code without -exact loses when it calls itself. As a provider it is a plain function, with those losses for any caller.
func mixBuilds(t *testing.T, old, today *version, builds map[string]string, isExact bool) {
	t.Helper()
	names := slices.Sorted(maps.Keys(builds))
	var peers []string
	for _, name := range names {
		peers = append(peers, listening(start(t, "", builds[name], append([]string{"provide", name}, peers...)...), name).url)
	}
	entries := make(map[*version]*node)
	for _, v := range []*version{old, today} {
		entries[v] = serveCommand(t, v, v.name, "--peers", strings.Join(peers, ","))
		for _, name := range names {
			entries[v].mustDo(request{route: "POST /call/mistakes?wait=true&at=build-" + name})
		}
	}
	before := runCases(t, builds["released"], entries[old], "released", "released")
	for name, outcome := range before {
		if outcome != "right" && (isExact || !lossyCase.MatchString(name)) {
			t.Errorf("%s, with the release alone: %s", name, outcome)
		}
	}
	places := [][2]string{{"*", "*"}, {"released", "regenerated"}, {"regenerated", "released"}}
	for _, name := range names {
		places = append(places, [2]string{name, name})
	}
	for _, caller := range names {
		for v, entry := range entries {
			for _, at := range places {
				t.Run(fmt.Sprintf("%s through %s to %s and %s", caller, v.name, at[0], at[1]), func(t *testing.T) {
					isNew, provider := caller == "regenerated", at[0]
					if provider != at[1] {
						provider = "*"
					}
					// Code without -exact can be regenerated for its providers first, once all run today's library.
					areCompatible := !isNew && provider != "*" && (provider != "regenerated" || caller == "upgraded" && v == today)
					areAllNew := isNew && provider == caller && v == today
					outcomes := runCases(t, builds[caller], entry, at[0], at[1])
					for _, name := range slices.Sorted(maps.Keys(outcomes)) {
						got := outcomes[name]
						mustWork := areAllNew || areCompatible && before[name] == "right" || !isNew && !isExact && simpleCase.MatchString(name)
						isRefused, isOldLoss := strings.HasPrefix(got, "error"), (!isNew || !isExact) && got == before[name]
						if got != "right" && (mustWork || !isRefused && !isOldLoss) {
							t.Errorf("%s: %s", name, got)
						}
					}
				})
			}
		}
	}
}

// runCases returns what the command "call" of testdata/generated prints, by case.
func runCases(t *testing.T, program string, entry *node, first, last string) map[string]string {
	t.Helper()
	outcomes := make(map[string]string)
	for line := range strings.Lines(run(t, program, "call", entry.url, first, last)) {
		name, outcome, _ := strings.Cut(strings.TrimSpace(line), ": ")
		outcomes[name] = outcome
	}
	if len(outcomes) == 0 {
		t.Fatal("no case has run")
	}
	return outcomes
}

// TestNewPrefixUnderLoad takes the steps of docs/UPGRADING.md that replace a generated service without downtime.
func TestNewPrefixUnderLoad(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		released := releasedService(t, old, exactFlags).program
		module := newServiceModule(t, today, exactFlags+"2", nil)
		testkit.Must(t, module.generate())
		regenerated := module.mustBuild()

		ports := []string{testkit.FreePort(t), testkit.FreePort(t)}
		addresses := []string{"ws://127.0.0.1:" + ports[0], "ws://127.0.0.1:" + ports[1]}
		entries := make([]*node, len(ports))
		startEntry := func(i int, v *version) {
			entries[i] = serveCommand(t, v, fmt.Sprint("entry-", i), "--port="+ports[i], "--peers", addresses[1-i])
		}
		awaitProvider := func(name string, entries ...*node) {
			for _, entry := range entries {
				entry.mustDo(request{route: "POST /call/mistakes?wait=true&at=build-" + name})
			}
		}
		startService := func(name, program string) (provider *node, caller *process) {
			provider = listening(start(t, "", program, append([]string{"provide", name}, addresses...)...), name)
			awaitProvider(name, entries...)
			caller = start(t, "", program, "load", strings.Join(addresses, ","))
			caller.line()
			return provider, caller
		}
		for i := range entries {
			startEntry(i, old)
		}
		oldProvider, oldCaller := startService("released", released)
		for i := range entries {
			entries[i].leave()
			startEntry(i, today)
			awaitProvider("released", entries[i])
		}
		_, newCaller := startService("regenerated", regenerated)
		oldCaller.eof()
		oldCaller.rest()
		oldProvider.leave()
		newCaller.eof()
		newCaller.rest()
	})
}

// A serviceModule has the program in testdata/generated, and depends on one version of the library and the generator.
type serviceModule struct {
	t   *testing.T
	dir string
}

const generatedFile = "service_mpreg.go"

// newServiceModule returns a module with the given flags in its go:generate line, and with the generated code unless that is nil.
func newServiceModule(t *testing.T, library *version, flags string, code []byte) serviceModule {
	t.Helper()
	const source = "testdata/generated"
	m := serviceModule{t, t.TempDir()}
	testkit.Must(t, writeModule(m.dir, source, library.tree))
	var service strings.Builder
	testkit.Must(t, template.Must(template.ParseFiles(source+"/service.go.tmpl")).Execute(&service, map[string]any{
		"Flags": flags, "Kinds": submatches(t, `\bsample(\w+) +=`, readFile(t, source, "kinds.go")),
		"HasSeveralResults": strings.Contains(flags, "-exact"),
	}))
	testkit.Must(t, os.WriteFile(filepath.Join(m.dir, "service.go"), []byte(service.String()), 0o600))
	if code != nil {
		testkit.Must(t, os.WriteFile(filepath.Join(m.dir, generatedFile), code, 0o600))
	}
	return m
}

type releasedBuild struct {
	code    []byte
	program string
}

// releasedService generates and builds the program with the release, once for all tests.
func releasedService(t *testing.T, old *version, flags string) releasedBuild {
	t.Helper()
	build, err := once("released service with "+flags, func() (b releasedBuild, err error) {
		m := newServiceModule(t, old, flags, nil)
		if err := m.generate(); err != nil {
			return b, err
		}
		b.code = []byte(readFile(t, m.dir, generatedFile))
		b.program, err = m.build()
		return b, err
	})
	testkit.Must(t, err)
	return build
}

func (m serviceModule) generate() error {
	cmd := exec.CommandContext(m.t.Context(), "go", "generate")
	cmd.Dir, cmd.Env = m.dir, environ("GOWORK=off")
	_, err := output(cmd)
	return err
}

func (m serviceModule) build() (program string, err error) {
	dir, err := os.MkdirTemp(scratch, "service-")
	if err != nil {
		return "", err
	}
	program = filepath.Join(dir, "service")
	// Optimizing the program's many generic functions would take longer than running them.
	return program, compile(m.dir, program, "-gcflags=-N -l -dwarf=false", ".")
}

func (m serviceModule) mustBuild() string {
	m.t.Helper()
	program, err := m.build()
	testkit.Must(m.t, err)
	return program
}

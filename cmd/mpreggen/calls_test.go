package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// A valueCase is a type that is passed and returned. Its declarations are in testdata/calls/types.go.
type valueCase struct {
	typ      string
	subjects string // as subjectsIn lists them
	value    string
	accepted string // what arrives after "accept", if it differs
}

const (
	moment = "time.Unix(5, 0).UTC()"
	tag    = " `json:\"-\"`"
)

var valueCases = []valueCase{
	{"User", "User.Hash", `User{"a", "h"}`, `User{"a", ""}`},
	{"*Member", "User.Hash", `&User{"a", "h"}`, `&User{"a", ""}`},
	{"Admin", "Admin.Hash", `Admin{"a", "h"}`, `Admin{"a", ""}`},
	{"Ref", "User.Hash", `&User{"a", "h"}`, `&User{"a", ""}`},
	{"map[int][1]Users", "User.Hash", `map[int][1]Users{1: {{{"a", "h"}}}}`, `map[int][1]Users{1: {{{"a", ""}}}}`},
	{"Cached", "accept:Cached.cache", "Cached{1, 2}", "Cached{1, 0}"},
	{"*Hooks", "accept:Hooks.Done accept:Hooks.once accept:Hooks.stop", "&Hooks{N: 1, Done: func() {}}", "&Hooks{N: 1}"},
	{"Local", "", "Local{N: 1}", ""},
	{"Login", "Login.Session Session.Key", `Login{"a", &Session{map[string]int{}, "k"}}`, `Login{"a", nil}`},
	{"Page[Person]", "Page.Cursor", `Page[Person]{nil, &Page[Person]{Cursor: "c"}, "d"}`, "Page[Person]{Next: &Page[Person]{}}"},
	{"Pair[domain.User, User]", "User.Hash domain.User.Hash", `Pair[domain.User, User]{domain.User{Hash: "h"}, User{}}`, "Pair[domain.User, User]{}"},
	{"domain.Page[int]", "domain.Page.Cursor", `domain.Page[int]{Cursor: "c"}`, "domain.Page[int]{}"},
	{"struct{ N, Salt int" + tag + "; M int }", ".N .Salt", "struct{ N, Salt int" + tag + "; M int }{1, 2, 3}", "struct{ N, Salt int" + tag + "; M int }{M: 3}"},
	{"struct{ N int }", "", "struct{ N int }{1}", ""},
	{"Holder", "", `Holder{[]any{"a"}}`, ""},
	{"struct{}", "", "struct{}{}", ""},

	{"Row", "Row.Person.ID Row.Team.ID", "Row{Person{1}, Team{2}, 3}", "Row{N: 3}"},
	{"Override", "Override.Person.ID", "Override{&Person{1}, 2}", "Override{nil, 2}"},
	{"Deep", "Deep.Override.Person.ID", "Deep{Override{&Person{1}, 2}}", "Deep{Override{nil, 2}}"},
	{"Staff", "User.Hash", `Staff{User{"a", "h"}, "r"}`, `Staff{User{"a", ""}, "r"}`},
	{"Private", "", "Private{base{1}, 2}", ""},
	{"Indirect", "accept:Indirect.base", "Indirect{&base{1}, 2}", "Indirect{nil, 2}"},
	{"Keyed", "", "Keyed{base{1}, 2}", ""},
	{"Tucked", "Tucked.base", "Tucked{base{1}, 2}", "Tucked{N: 2}"},
	{"Loop", "Loop.Loop", "Loop{&Loop{nil, 1}, 2}", "Loop{nil, 2}"},
	{"Stamp", "", "Stamp{" + moment + "}", ""},
	{"Noted", "Noted Noted.Time", "Noted{" + moment + `, "n"}`, "Noted{Time: " + moment + "}"},
	{"Sealed", "accept:Sealed.Opaque", "Sealed{Opaque{1}, 2}", "Sealed{N: 2}"},

	{"Boxed", "accept:Boxed.Box", "Boxed{1, Opaque{2}}", "Boxed{N: 1}"},
	{"Boxes", "accept:Opaque.n", "Boxes{1, []Opaque{{2}}}", "Boxes{1, []Opaque{{}}}"},
	{"Tagged", "accept:Tagged.Marked", "Tagged{Marked{n: 1}, 2}", "Tagged{N: 2}"},
	{"Blob", "", "Blob{1}", ""},
	{"Shared", "accept:Shared", "Shared{new(byte(65))}", ""},
	{"Pair[int, *Locked]", "accept:Pair.B", "Pair[int, *Locked]{1, &Locked{n: 1}}", "Pair[int, *Locked]{A: 1}"},

	{"Secret", "Secret", `"s"`, `"***"`},
	{"map[Secret]int", "Secret", `map[Secret]int{}`, ""},
	{"Level", "send:Level", "3", ""},
	{"map[Level]Color", "send:Level", "map[Level]Color{1: 2}", ""},
	{"Card", "Card", `Card{"1"}`, `Card{"***"}`},
	{"Account", "Account", `Account{"a", "t"}`, `Account{"a", ""}`},
	{"Job", "accept:Job", `Job{"a", func() {}}`, `Job{Name: "a"}`},
	{"Defaulted", "Defaulted", "Defaulted{1}", "Defaulted{99}"},
	{"Appended", "User.Hash", `Appended{{"a", "h"}}`, `Appended{{"a", ""}}`},
	{"Set", "Set", `Set{"a": true}`, "Set{}"},

	{"time.Time", "", moment, ""},
	{"url.URL", "", `url.URL{Host: "h", User: url.UserPassword("u", "p")}`, ""},
	{"*url.URL", "", `&url.URL{Host: "h"}`, ""},
	{"sql.NullTime", "", "sql.NullTime{Time: " + moment + ", Valid: true}", ""},
	{"sql.Null[User]", "User.Hash", `sql.Null[User]{V: User{"a", "h"}}`, `sql.Null[User]{V: User{"a", ""}}`},
	{"map[netip.Addr]netip.Prefix", "", `map[netip.Addr]netip.Prefix{netip.IPv6Loopback(): netip.MustParsePrefix("::1/128")}`, ""},
	{"net.IP", "", "net.IPv6loopback", ""},
	{"big.Int", "", "*big.NewInt(7)", ""},
	{"*big.Int", "", "big.NewInt(7)", ""},
	{"json.RawMessage", "", `json.RawMessage("[ 1 ]")`, ""},
	{"json.Number", "", `"1.50"`, ""},
	{"map[ulid.ULID]ulid.ULID", "", "map[ulid.ULID]ulid.ULID{{1}: {2}}", ""},
	{"jose.JSONWebKey", "accept:jose.JSONWebKey", "jose.JSONWebKey{}", ""},
	{"*jwt.NumericDate", "accept:jwt.NumericDate", "jwt.NewNumericDate(time.Unix(5, 0))", ""},
	{"*timestamppb.Timestamp", "", "&timestamppb.Timestamp{Seconds: 5}", ""},
	{"*structpb.Value", "", `structpb.NewStringValue("s")`, ""},
	{"mpreg.Value", "", `must(codec.Encode(codec.JSON{}, "s"))`, ""},
	{"Pair[mpreg.Kwargs, int]", "", `Pair[mpreg.Kwargs, int]{mpreg.Kwargs{"a": "b"}, 1}`, ""},
}

const casesHeader = `package shop
	import ("database/sql"; "encoding/json"; "math/big"; "net"; "net/netip"; "net/url"; "time"
		"example.com/shop/domain"; "github.com/go-jose/go-jose/v4"; "github.com/golang-jwt/jwt/v5"; "github.com/oklog/ulid/v2"
		"github.com/mpreg/mpreg"; "github.com/mpreg/mpreg/codec"
		"google.golang.org/protobuf/types/known/structpb"; "google.golang.org/protobuf/types/known/timestamppb")
	func must[T any](v T, _ error) T { return v }
`

// A variant is a copy of the package with the cases, whose user makes one choice throughout.
type variant struct {
	name, dir      string
	exact, accepts bool
}

// One module has all cases, because a build takes much longer than a call.
func TestPrintedLinesKeepTheirPromises(t *testing.T) {
	testkit.Slow(t)
	variants := []variant{{name: "sending", dir: "."}, {name: "accepting", dir: ".", accepts: true}, {name: "splitting", dir: "remote", exact: true}}
	stale, cases := readFile(t, "testdata/calls/stale.go"), casesHeader
	for i, c := range valueCases {
		cases += fmt.Sprintf("type Case%d = Echo[%s]\nvar Value%[1]d, Accepted%[1]d %[2]s = %s, %s\n", i, c.typ, c.value, cmp.Or(c.accepted, c.value))
	}
	files := map[string]string{
		"checks_test.go": readFile(t, "testdata/calls/checks_test.go"),
		"stale/stale.go": stale,
		"domain/user.go": "package domain\ntype User struct{ Hash string" + tag + "}\ntype Page[T any] struct{ N T; Cursor string" + tag + "}",
	}
	for _, v := range variants {
		files[v.name+"/types.go"], files[v.name+"/cases.go"] = readFile(t, "testdata/calls/types.go"), cases
	}
	enterModule(t, files)

	imports, calls := `import "example.com/shop/stale"`+"\n", generateStale(t, stale)
	for _, v := range variants {
		imports += fmt.Sprintf("import (%s %q; %[1]sOutput %[3]q)\n", v.name, path.Join(shopPath, v.name), path.Join(shopPath, v.name, v.dir))
		calls += v.generate(t)
	}
	text := "package calls\nimport \"testing\"\n" + imports + "func TestCalls(t *testing.T) {\nw := newWorld(t)\n" + calls + "}"
	testkit.Must(t, os.WriteFile("calls_test.go", []byte(text), 0o600))
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", ".").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// generate follows the lines of one run, generates again, and returns the statements that check the output.
func (v variant) generate(t *testing.T) (calls string) {
	t.Helper()
	defer enter(t, v.name)()
	dir, err := filepath.Abs(v.dir)
	testkit.Must(t, err)
	src, dst, err := load(dir, "", nil)
	testkit.Must(t, err)
	g := &generator{exact: v.exact, src: src, dst: dst, directives: &directives{src: src}}
	_, err = g.newService("Edits", "p")
	lines, prefixes := follow(err, v.accepts), map[string]string{"Edits": v.name}
	for i, c := range valueCases {
		name, want := fmt.Sprint("Case", i), "Value"
		_, err := g.newService(name, "p")
		if got := subjectsIn(err); !v.exact && got != c.subjects {
			t.Errorf("%s: got lines for %q, want %q:\n%v", c.typ, got, c.subjects, err)
		}
		if v.accepts || strings.HasPrefix(c.subjects, "accept:") {
			want = "Accepted"
		}
		lines, prefixes[name] = lines+follow(err, v.accepts), v.name+"."+name
		calls += fmt.Sprintf("checkEcho(w, %q, %sOutput.Register%s, %[2]sOutput.%[3]sClient{}, %[2]s.Value%[4]d, %[2]s.%[5]s%[4]d)\n",
			v.name+" "+c.typ, v.name, name, i, want)
	}
	testkit.Must(t, os.WriteFile("lines.go", []byte("package shop\n"+lines), 0o600))
	files, err := generate(prefixes, v.dir, v.exact)
	testkit.Must(t, err)
	testkit.Must(t, write(files))
	changed := map[bool]int{false: 1}[v.accepts]
	return calls + fmt.Sprintf("checkEdits(w, %sOutput.RegisterEdits, %[1]sOutput.EditsClient{}, %d)\n", v.name, changed)
}

// generateStale generates the package stale, changes its types, and returns the statements that check the output.
func generateStale(t *testing.T, source string) (calls string) {
	t.Helper()
	defer enter(t, "stale")()
	prefixes := map[bool]map[string]string{false: {}, true: {}} // by -exact
	for _, name := range regexp.MustCompile(`(Stale|Fresh)\w+`).FindAllString(source, -1) {
		prefixes[strings.Contains(name, "Exact")][name] = name
		calls += fmt.Sprintf("checkStale(w, %q, stale.Register%[1]s, stale.%[1]sClient{}.Echo, echoFor(stale.%[1]sClient{}.Echo))\n", name)
	}
	for exact, prefixes := range prefixes {
		files, err := generate(prefixes, ".", exact)
		testkit.Must(t, err)
		defer func() { testkit.Must(t, write(files)) }() // later, so that the next run need not load their imports
	}
	testkit.Must(t, os.WriteFile("stale.go", []byte(strings.ReplaceAll(source, "//+ ", "")), 0o600))
	return calls
}

// enter changes into a directory, and returns a function that changes back.
func enter(t *testing.T, dir string) func() {
	t.Helper()
	outer, err := os.Getwd()
	testkit.Must(t, err)
	t.Chdir(filepath.Join(outer, dir))
	return func() { t.Chdir(outer) }
}

// printedLine matches a line that the generator asks for, with its verb and subject.
var printedLine = regexp.MustCompile(`(?m)^\t(//mpreggen:(\w+) (\S+).*)$`)

// subjectsIn returns the sorted subjects of "send" and "accept" in err. One that is offered only one of them begins with that.
func subjectsIn(err error) string {
	verbs := make(map[string]string)
	for _, match := range printedLine.FindAllStringSubmatch(fmt.Sprint(err), -1) {
		if match[2] == "send" || match[2] == "accept" {
			verbs[match[3]] += match[2] + ":"
		}
	}
	var subjects []string
	for subject, offered := range verbs {
		subjects = append(subjects, strings.TrimPrefix(offered, "send:accept:")+subject)
	}
	slices.Sort(subjects)
	return strings.Join(subjects, " ")
}

// follow returns one of the printed lines for each problem in err: that which loses data if accepts is set, and otherwise the other.
func follow(err error, accepts bool) (lines string) {
	text := fmt.Sprint(err)
	for _, match := range printedLine.FindAllStringSubmatch(text, -1) {
		offers := func(directive string) bool { return strings.Contains(text, directive+" "+match[3]+" ") }
		isChoice := map[string]bool{
			"send":     !accepts || !offers(acceptDirective),
			"accept":   accepts || !offers(sendDirective),
			"changes":  !accepts,
			"readonly": accepts || strings.HasSuffix(match[1], "drop its changes"),
		}
		if isChoice[match[2]] {
			lines += match[1] + "\n"
		}
	}
	return lines
}

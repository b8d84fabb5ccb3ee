package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/registry/contract" //nolint:depguard // a baseline is made of its types
)

func addFile(f *testing.F, name string) {
	data, err := os.ReadFile(name)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
}

// clusterOf returns the reports of a cluster that has one node for each entry of b.
func clusterOf(b baseline) (reports []contract.Report) {
	for _, name := range slices.Sorted(maps.Keys(b)) {
		for _, e := range b[name] {
			member := &contract.Member{
				ID:        fmt.Sprint(len(reports)),
				Resources: e.Resources,
				Functions: []contract.Registration{{Name: e.Name, Locs: e.Locs}},
			}
			reports = append(reports, contract.Report{Member: member, Descriptions: []contract.Description{e.Description}})
		}
	}
	return reports
}

// FuzzBaseline checks that the cluster that a file describes passes the check against it, and is saved as a file
// that describes the same cluster.
func FuzzBaseline(f *testing.F) {
	addFile(f, "testdata/functions.json")
	f.Add([]byte(`[{"name":"f","locs":["b","a"],"params":[{"type":"array","items":{"type":"integer"}}],"variadic":true,"result":true}]
		[{"name":"f","params":[{"title":"x"}],"keywords":{"properties":{"x":{}}},"result":null,"worker":true,"stream":true}]`))
	f.Add([]byte(`[{"name":"f"}] {}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := parseBaseline(t.Context(), data)
		if err != nil {
			return
		}
		saved, err := formatBaseline(t.Context(), clusterOf(b))
		must(t, err)
		reread, err := parseBaseline(t.Context(), saved)
		must(t, err)
		forward, _ := b.compare(t.Context(), clusterOf(reread))
		backward, _ := reread.compare(t.Context(), clusterOf(b))
		if problems := slices.Concat(forward, backward); len(problems) > 0 {
			t.Fatalf("an unchanged cluster has problems: %v", problems)
		}
		if again, err := formatBaseline(t.Context(), clusterOf(reread)); err != nil || !bytes.Equal(again, saved) {
			t.Fatalf("saved as\n%s\nand then as\n%s, %v", saved, again, err)
		}
	})
}

// FuzzContexts checks that saving a file loses nothing, and that no error quotes a token.
func FuzzContexts(f *testing.F) {
	addFile(f, "testdata/contexts.json")
	for _, seed := range []string{
		`{"contexts":{"é":{"url":" ws://a/b , dns+wss://c","token":"\u00e9<"}}}`, `{"contexts":{"a":{"url":"ws://u:p@a"}}}`,
		`{"contexts":{"a":{"token":"x","tokn":1}}}`, `{"contexts":{"a":{"token":"x"`, `null`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		const secret = "Zq7DoNotPrintMe"
		marked := bytes.ReplaceAll(data, []byte(`"token":"`), []byte(`"token":"`+secret))
		var file contextFile
		if err := file.decode(marked); err != nil {
			// An unknown field is quoted, and can hold the marker only if it has an escaped quote.
			if strings.Contains(err.Error(), secret) && !bytes.Contains(data, []byte(`\"`)) {
				t.Fatalf("the error quotes a token: %v", err)
			}
			return
		}
		saved, err := json.Marshal(&file)
		must(t, err)
		var reread contextFile
		must(t, reread.decode(saved))
		if reread.Current != file.Current || !maps.Equal(reread.Contexts, file.Contexts) {
			t.Fatalf("%+v is read back as %+v", file, reread)
		}
	})
}

// FuzzRequestFile checks that a file means what it would to a node, and that a syntax error has a position in it.
func FuzzRequestFile(f *testing.F) {
	for _, seed := range []string{
		requestExample, `{"rpc":{"cmds":[{"name":"a","function":"echo"}]}}`, `{"commands":[]}`,
		"{\n\"cmds\": [1,]}", `{"a":"b\x"}`, `{"a":[tru`, "cmds:\n- a", " ",
	} {
		f.Add([]byte(seed))
	}
	located := regexp.MustCompile(`file:(\d+):\d+: malformed JSON: \S`)
	f.Fuzz(func(t *testing.T, data []byte) {
		_, err := parseRequest("file", data)
		if _, want := mpreg.ParseRequest(data); (err == nil) != (want == nil) {
			t.Fatalf("got %v, want %v", err, want)
		}
		if json.Valid(data) || len(bytes.TrimSpace(data)) == 0 {
			return
		}
		var line int
		if match := located.FindStringSubmatch(err.Error()); match != nil {
			fmt.Sscan(match[1], &line)
		}
		if !errors.Is(err, mpreg.InvalidRequest) || line < 1 || line > 1+bytes.Count(data, []byte("\n")) {
			t.Fatalf("got %v", err)
		}
	})
}

// FuzzItemsFile checks that the items of --items are the lines up to the first bad one, whose number the error states.
func FuzzItemsFile(f *testing.F) {
	for _, seed := range []string{"", "\ufeff1\r\n\n [2] \n\"3\"", "1\n2 3\n4", "{\n}"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var got, want []string
		err := new(inputFile).eachItem(strings.NewReader(text), func(item mpreg.Value, _ error) bool {
			got = append(got, string(item.Bytes()))
			return true
		})
		wantErr := "<nil>"
		for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
			if line = strings.TrimSpace(line); json.Valid([]byte(line)) {
				want = append(want, line)
			} else if line != "" {
				wantErr = fmt.Sprintf("line %d of", i+1)
				break
			}
		}
		if !slices.Equal(got, want) || !strings.HasPrefix(fmt.Sprint(err), wantErr) {
			t.Fatalf("got %q, %v, want %q, %s", got, err, want, wantErr)
		}
	})
}

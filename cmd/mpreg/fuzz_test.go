package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
)

func addFile(f *testing.F, name string) {
	data, err := os.ReadFile(name)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
}

// FuzzContexts checks that saving a file loses nothing, and that no error quotes a token.
func FuzzContexts(f *testing.F) {
	addFile(f, "testdata/stored/contexts/f10ac7a0.json")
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
		decoded, _ := plainText([]byte(text), nil)
		for i, line := range strings.Split(string(decoded), "\n") {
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

package wire_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// testdata/released has the vectors as they were released. Nodes, clients and workers
// that speak so are out there, so these hold for every later version:
//
//   - What was understood means the same.
//   - What was refused may get a meaning. If it is still refused, then with its code.
//   - A frame, a catalog and a change are written with the same bytes for the same
//     values: a released node finds their fields by place, and refuses tags and options
//     that it does not know.
//   - A JSON message is written with the same members for the same values. There may be
//     more: a released reader ignores those that it does not know.

// releasedHash is the hash of the files in testdata/released. It changes only when a
// release adds its vectors; test/releasetest checks that none is missing.
const releasedHash = "4fd75be71aa99eafc9f0002d37bcdfb8d323ce091d4e33b33220d77804493c72"

func TestReleasedVectorsAreFrozen(t *testing.T) {
	hash := sha256.New()
	files := os.DirFS("testdata/released")
	names, err := fs.Glob(files, "*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		data, err := fs.ReadFile(files, name)
		if err != nil {
			t.Fatal(err)
		}
		hash.Write([]byte(name))
		hash.Write(data)
	}
	if got := hex.EncodeToString(hash.Sum(nil)); got != releasedHash {
		t.Errorf("testdata/released has changed: its hash is %s, want %s. New vectors belong into testdata", got, releasedHash)
	}
}

// eachVector runs a test with the vectors of a file, and with those of it that were
// released.
func eachVector[V interface{ name() string }](t *testing.T, file string, test func(t *testing.T, v V, released bool)) {
	t.Helper()
	for _, v := range vectors[V](t, file) {
		t.Run(v.name(), func(t *testing.T) { test(t, v, false) })
	}
	file = filepath.Join("released", file)
	if _, err := os.Stat(filepath.Join("testdata", file)); errors.Is(err, fs.ErrNotExist) {
		return // a file that came later
	}
	t.Run("released", func(t *testing.T) {
		for _, v := range vectors[V](t, file) {
			t.Run(v.name(), func(t *testing.T) { test(t, v, true) })
		}
	})
}

// checkReleasedError compares with the error that a released version had.
func checkReleasedError(t *testing.T, want *expectedError, err error) {
	t.Helper()
	if e, ok := errors.AsType[*rpcerr.Error](err); err != nil && (!ok || e.Code != want.Code) {
		t.Errorf("want code %d or a meaning, got %v", want.Code, err)
	}
}

// checkMessage compares a JSON message that was written with the one of a vector.
func checkMessage(t *testing.T, want, got string, released bool) {
	t.Helper()
	if got == want || released && extends(t, want, got) {
		return
	}
	t.Errorf("written:\n got %s\nwant %s", got, want)
}

// extends reports whether a message has all members of a released one, each with the
// value that it had.
func extends(t *testing.T, released, today string) bool {
	t.Helper()
	parse := func(text string) (v any) {
		dec := json.NewDecoder(bytes.NewReader([]byte(text)))
		dec.UseNumber() // 1.0 is not 1
		if err := dec.Decode(&v); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		return v
	}
	return contains(parse(released), parse(today), false)
}

// usersValues are the members whose values are not the protocol's: nothing is added
// to them.
var usersValues = []string{"args", "kwargs", "headers", "r", "item", "level_results", "accumulated_results"}

func contains(released, today any, exact bool) bool {
	switch released := released.(type) {
	case map[string]any:
		today, ok := today.(map[string]any)
		if !ok || exact && len(today) != len(released) {
			return false
		}
		for key, value := range released {
			if now, ok := today[key]; !ok || !contains(value, now, exact || slices.Contains(usersValues, key)) {
				return false
			}
		}
		return true
	case []any:
		today, ok := today.([]any)
		return ok && slices.EqualFunc(released, today, func(a, b any) bool { return contains(a, b, exact) })
	default:
		return released == today
	}
}

func TestExtends(t *testing.T) {
	const message = `{"u":"1","r":{"a":{"b":1}},"error":null,"levels":[{"n":1}]}`
	for today, want := range map[string]bool{
		message: true,
		`{"levels":[{"new":2,"n":1}],"new":{},"error":null,"r":{"a":{"b":1}},"u":"1"}`: true,
		`{"u":"1","r":{"a":{"b":1}},"levels":[{"n":1}]}`:                               false,
		`{"u":"1","r":{"a":{"b":1,"new":2}},"error":null,"levels":[{"n":1}]}`:          false,
		`{"u":"1","r":{"a":{"b":1.0}},"error":null,"levels":[{"n":1}]}`:                false,
		`{"u":"1","r":{"a":{"b":1}},"error":null,"levels":[{"n":1},{}]}`:               false,
	} {
		if got := extends(t, message, today); got != want {
			t.Errorf("%s: got %v, want %v", today, got, want)
		}
	}
}

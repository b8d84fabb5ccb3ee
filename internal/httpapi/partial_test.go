package httpapi

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/wire"
)

type parsedHeader struct {
	Count     int
	Commands  map[string][]string
	Truncated bool
}

// parseHeader checks that the header for list is short, printable ASCII and JSON.
func parseHeader(t rapid.TB, list []wire.LeftOut) (h parsedHeader) {
	t.Helper()
	value := leftOutHeader(list)
	if len(value) > maxLeftOutBytes || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }) {
		t.Fatalf("invalid header of %d bytes: %q", len(value), value)
	}
	if err := json.Unmarshal([]byte(value), &h); err != nil || h.Count != len(list) {
		t.Fatalf("header for %d entries: %s: %v", len(list), value, err)
	}
	return h
}

func TestLeftOutHeader(t *testing.T) {
	for want, list := range map[string][]wire.LeftOut{
		`{"count":1,"commands":{"ads":[]}}`: {{Name: "ads"}},
		`{"count":3,"commands":{"hits":["shard=1","shard=0"],"m":["7"]}}`: {
			{Name: "hits", Loc: "shard=1"}, {Name: "m", Loc: "7"}, {Name: "hits", Loc: "shard=0"},
		},
		`{"count":1,"commands":{"a\u000d\u000a\"\\\u007f":["\u00e9\ud83d\ude00\ufffd"]}}`: {{Name: "a\r\n\"\\\x7f", Loc: "é😀\xff"}},
		`{"count":2,"commands":{"b":[]},"truncated":true}`:                                {{Name: strings.Repeat("é", 400)}, {Name: "b"}},
	} {
		if got := leftOutHeader(list); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestLeftOutHeaderNamesCommandsFirst checks that one wide fan-out does not hide the other commands.
func TestLeftOutHeaderNamesCommandsFirst(t *testing.T) {
	var list []wire.LeftOut
	for i := range 100_000 {
		list = append(list, wire.LeftOut{Name: "wide", Loc: strconv.Itoa(i)})
	}
	h := parseHeader(t, append(list, wire.LeftOut{Name: "last"}))
	if !h.Truncated || h.Commands["last"] == nil || len(h.Commands["wide"]) < 300 {
		t.Errorf("got %+v", h)
	}
}

func TestLeftOutHeaderProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names := rapid.SliceOfN(rapid.StringN(1, -1, wire.MaxName), 1, 40).Draw(t, "names")
		list := make([]wire.LeftOut, rapid.IntRange(1, 300).Draw(t, "count"))
		want := make(map[string][]string)
		for i := range list {
			name, loc := rapid.SampledFrom(names).Draw(t, "name"), rapid.String().Draw(t, "loc")
			list[i], want[name] = wire.LeftOut{Name: name, Loc: loc}, append(want[name], loc)
			want[name] = slices.DeleteFunc(want[name], func(loc string) bool { return loc == "" })
		}
		h := parseHeader(t, list)
		complete := len(h.Commands) == len(want)
		for name, locs := range h.Commands {
			all, ok := want[name]
			if !ok || slices.ContainsFunc(locs, func(loc string) bool { return !slices.Contains(all, loc) }) {
				t.Fatalf("command %q has %q, want a part of %q", name, locs, all)
			}
			complete = complete && slices.Equal(locs, all)
		}
		if h.Truncated == complete {
			t.Fatalf("truncated is %t for %q, of %q", h.Truncated, h.Commands, want)
		}
	})
}

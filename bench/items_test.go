package main

import (
	"slices"
	"strings"
	"testing"
)

func TestCountItems(t *testing.T) {
	for _, row := range []struct {
		name  string
		spoil func([]Message) []Message
		count int
		want  string // in the error
	}{
		{"intact", func(m []Message) []Message { return m }, 3, ""},
		{"empty", func([]Message) []Message { return nil }, 0, "before its last item"},
		{"truncated", func(m []Message) []Message { return m[:2] }, 2, "before its last item"},
		{"gap", func(m []Message) []Message { return slices.Delete(m, 1, 2) }, 1, "wrong item 1"},
		{"different data", func(m []Message) []Message { m[2].Data = make([]byte, smallItem); return m }, 2, "wrong item 2"},
	} {
		var sent []Message
		for item := range (feed{Bytes: smallItem, Items: 3}).items() {
			sent = append(sent, item)
		}
		count, err := countItems(smallItem, func(yield func(Message, error) bool) {
			for _, item := range row.spoil(sent) {
				if !yield(item, nil) {
					return
				}
			}
		})
		switch {
		case count != row.count:
			t.Errorf("%s: counted %d items, want %d", row.name, count, row.count)
		case row.want == "" && err != nil:
			t.Errorf("%s: %v", row.name, err)
		case row.want != "" && (err == nil || !strings.Contains(err.Error(), row.want)):
			t.Errorf("%s: got %v, want %q in it", row.name, err, row.want)
		}
	}
}

package main

import (
	"reflect"
	"testing"
)

func TestTaggedKey(t *testing.T) {
	for tag, want := range map[reflect.StructTag]string{
		``: "", `json:",omitempty"`: "", `json:"id,omitempty"`: "id", `json:"F"`: "F", `json:"-"`: "-", `json:"größe"`: "größe",
		`json:"it's"`: "", `json:"a\\b"`: "",
	} {
		if got := (field{tag: tag}).taggedKey(); got != want {
			t.Errorf("tag %s: got %q, want %q", tag, got, want)
		}
	}
}

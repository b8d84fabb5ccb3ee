package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
)

func TestDescribeShowsNamesAndRules(t *testing.T) {
	type page struct {
		Size  int8     `json:"size" validate:"omitempty,min=5,max=100"`
		Order string   `json:"order" validate:"oneof=new old"`
		Tags  []string `json:"tags" validate:"min=1,max=3"`
	}
	var r mpreg.Registry
	r.MustRegister("list", mpreg.Func(func(uint8, page) {}, mpreg.Params("shelf", "page")))
	data, err := json.Marshal(r.Describe("list")[0])
	if err != nil {
		t.Fatal(err)
	}
	var d description
	if err := json.Unmarshal(data, &d); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, f := range d.values() {
		got.WriteString(f.Name + ": " + f.Kind + "\n")
	}
	const want = `shelf: integer
page: object, or keyword arguments
order: "new" or "old"
size: integer, at most 100, at least 5 or 0
tags: list of string, or null, length 1 to 3
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}

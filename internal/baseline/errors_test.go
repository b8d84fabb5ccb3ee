package baseline

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/testkit"
)

// nodesWith returns a report for each list of errors. An empty text stands for a node that does not list its errors.
func nodesWith(lists ...string) (reports []contract.Report) {
	for i, list := range lists {
		d := contract.Description{Name: "f", Params: []json.RawMessage{}, Result: []byte("null")}
		if list != "" {
			d.Errors = []byte(list)
		}
		member := &contract.Member{ID: fmt.Sprint(i), Functions: []contract.Registration{{Name: "f"}}}
		reports = append(reports, contract.Report{Member: member, Descriptions: []contract.Description{d}})
	}
	return reports
}

func TestErrorsOfSeveralNodes(t *testing.T) {
	const a, b = `[{"code":2001,"package":"a","name":"not found"}]`, `[{"code":2001,"package":"b","name":"not found"}]`
	text, err := Format(t.Context(), nodesWith(a, b))
	testkit.Must(t, err)
	saved, err := Parse(t.Context(), text)
	testkit.Must(t, err)
	for _, c := range []struct {
		name  string
		lists []string
		want  int
	}{
		{"unchanged", []string{b, a}, 0},
		{"one team's error does not stand for the other's", []string{a, "[]"}, 1},
		{"the node of one does not list its errors", []string{"", a}, 0},
		{"another code is one problem", []string{a, `[{"code":2002,"package":"b","name":"not found"}]`}, 1},
	} {
		if got, err := saved.Compare(t.Context(), nodesWith(c.lists...)); len(got) != c.want || err != nil {
			t.Errorf("%s: got %v, %v, want %d problems", c.name, got, err, c.want)
		}
	}
}

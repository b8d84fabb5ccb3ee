package contract_test

import (
	"encoding/json"
	"testing"

	"github.com/mpreg/mpreg/internal/registry/contract"
)

func TestWorkerInputStreams(t *testing.T) {
	const (
		list  = `{"type":"array"}`
		items = `{"type":"array","x-input":"items"}`
		blob  = `{"type":"string","contentEncoding":"base64"}`
		bytes = `{"type":"string","contentEncoding":"base64","x-input":"bytes"}`
	)
	describe := func(param string) *contract.Description {
		return &contract.Description{Params: []json.RawMessage{json.RawMessage(param)}, Worker: true}
	}
	for _, row := range []struct {
		before, after string
		compatible    bool
	}{
		{items, items, true}, {list, items, true}, {items, list, false},
		{bytes, bytes, true}, {blob, bytes, true}, {bytes, blob, false},
	} {
		saved, err := contract.FromDescription(describe(row.before), nil)
		if err != nil {
			t.Fatal(err)
		}
		if differences := saved.Compare(describe(row.after)).Differences; (len(differences) == 0) != row.compatible {
			t.Errorf("from %s to %s: %q", row.before, row.after, differences)
		}
	}
	if !describe(bytes).TakesReader(0) || describe(items).TakesReader(0) || describe(bytes).TakesReader(1) {
		t.Error("only a stream of bytes is like an io.Reader")
	}
}

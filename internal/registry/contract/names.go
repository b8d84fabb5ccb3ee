package contract

import (
	"bytes"
	"encoding/json"
)

// keywordMark is gofunc.KeywordMark, whose package this one may not import.
const keywordMark = "x-keyword"

// mayHaveKeyword reports, without parsing it, whether schema may be that of a parameter with a keyword.
func mayHaveKeyword(schema json.RawMessage) bool {
	return bytes.Contains(schema, []byte(`"`+keywordMark+`"`))
}

// ParamKeywords returns, for each parameter of a Go function, the keyword that passes it or else "". It returns nil
// if no parameter has one.
func (d *Description) ParamKeywords() (names []string) {
	for i, schema := range d.Params {
		if d.Worker || !mayHaveKeyword(schema) {
			continue
		}
		var root map[string]json.RawMessage
		if json.Unmarshal(schema, &root) != nil || string(root[keywordMark]) != "true" {
			continue
		}
		if names == nil {
			names = make([]string, len(d.Params))
		}
		_ = json.Unmarshal(root["title"], &names[i]) // without a title it has no keyword
	}
	return names
}

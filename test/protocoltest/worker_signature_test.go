package protocoltest_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestWorkerSignature: a declaration is shown on every node, and changes nothing about calls.
func TestWorkerSignature(t *testing.T) {
	const (
		signature = "(box: Box, k: int = 5, exact: bool = False) -> int"
		box       = `{"properties":{"side":{"type":"integer"}},"title":"box","type":"object"}`
		k, exact  = `{"default":5,"title":"k","type":"integer"}`, `{"default":false,"title":"exact","type":"boolean"}`
	)
	home := nodetest.Serve(t, mpreg.Config{})
	entry := nodetest.Serve(t, mpreg.Config{Peers: []string{home.URL()}})
	w := testkit.RegisterWorker(t, home.URL(), `{"fun":"broken","signature":7,"schema":{"params":[{"type":"int"}]}},{"fun":"f","signature":"`+signature+`","schema":{"params":[`+
		`{"$ref":"#/$defs/Box","title":"box","$defs":{"Box":{"title":"Box","type":"object","properties":{"side":{"type":"integer"}}}}},`+k+`,`+exact+`],`+
		`"keywords":{"type":"object","properties":{"box":{},"k":{}}},"result":{"type":"integer"}}}`)
	nodetest.Acquainted(t, entry, home)
	for _, s := range []*mpreg.Server{home, entry} {
		list, err := mpreg.Call[json.RawMessage](t.Context(), s.Client(), "mpreg.describe", "f")
		if want := `"params":[` + box + "," + k + "," + exact + `]`; err != nil || !strings.Contains(string(list), want) || !strings.Contains(string(list), `"worker":true`) {
			t.Errorf("got %s, %v\nwant %s", list, err, want)
		}
		functions, err := mpreg.Call[[]mpreg.FunctionInfo](t.Context(), s.Client(), "mpreg.functions")
		if err != nil || len(functions) != 2 || functions[0].Signature != "(...any) any" || functions[1].Signature != signature {
			t.Errorf("got %v, %v", functions, err)
		}
		document := httpBody(t, s, http.MethodGet, "/openapi.json", "")
		for _, want := range []string{
			`"maxItems":1,"minItems":1,"prefixItems":[` + box + `]`, `"maxItems":3,"minItems":3,"prefixItems":[` + box, `"required":["box"]`,
		} {
			if !strings.Contains(document, want) {
				t.Errorf("OpenAPI lacks %s:\n%s", want, document)
			}
		}
		testkit.Must(t, mpreg.Def[func(context.Context, string) (string, error)]("f").Check(t.Context(), s.Client()))
		for body, want := range map[string]string{`[1,2,3,"four"]`: `"args":[1,2,3,"four"]`, `{"other":1}`: `"kwargs":{"other":1}`, ``: `"args":[]`} {
			result := testkit.Later(func() (string, error) { return httpBody(t, s, http.MethodPost, "/call/f", body), nil })
			call := w.NextCall()
			w.Send(`{"role":"internal-answer","u":"` + call.U + `","executed":"no","error":{"code":1006,"message":"no such box"}}`)
			got := testkit.Within(t, "the response", result).Value
			if !strings.Contains(call.Text, want) || !strings.Contains(got, `"code":1006`) || !strings.Contains(got, `"executed":"no"`) {
				t.Errorf("%s arrived as %s, and gave %s", body, call.Text, got)
			}
		}
	}
}

func httpBody(t *testing.T, s *mpreg.Server, method, path, body string) string {
	request, _ := http.NewRequestWithContext(t.Context(), method, "http"+strings.TrimPrefix(s.URL(), "ws")+path, strings.NewReader(body))
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

package mpreg_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestRequestTextMustBeUTF8(t *testing.T) {
	const bad = "Z\xfcrich"
	c := mpregtest.NewCluster(t, 1)
	ctx := t.Context()
	rejected := func(err error, what string) {
		t.Helper()
		e := nodetest.AsError(t, err)
		if e.Code != mpreg.InvalidRequest || e.Executed != mpreg.ExecutedNo || !strings.HasPrefix(e.Message, what) || !strings.Contains(e.Message, "not valid UTF-8") {
			t.Errorf("%s: got %v", what, err)
		}
	}
	for _, client := range []*mpreg.Client{c.Client(), c.Node(0).Server().Client()} {
		for what, option := range map[string]mpreg.CallOption{
			"header": mpreg.Header(bad, ""), "the value of header": mpreg.Header("id", bad), "loc": mpreg.At(bad), `loc "Z`: mpreg.Prefer(bad),
			"key": mpreg.Key(bad), "node": mpreg.OnNode(bad), "cluster ID": mpreg.WithClusterID(bad),
		} {
			_, err := client.With(option).Call(ctx, "echo", 1)
			rejected(err, what)
		}
		_, err := client.Call(ctx, bad)
		rejected(err, "function name")
		_, err = client.Call(ctx, "echo", mpreg.Kwargs{bad: 1})
		rejected(err, "keyword")
		for what, build := range map[string]func(r *mpreg.Request){
			"command name":  func(r *mpreg.Request) { r.Add("echo", 1).Named(bad) },
			"loc":           func(r *mpreg.Request) { r.Add("echo", 1).AtEach(bad) },
			"field":         func(r *mpreg.Request) { r.Add("echo", r.Add("echo", 1).Field(bad)) },
			"argument path": func(r *mpreg.Request) { r.Add("echo", map[string]int{}).Put(bad, r.Add("echo", 1)) },
		} {
			r := mpreg.NewRequest()
			build(r)
			_, err := client.Do(ctx, r)
			rejected(err, what)
			_, err = client.Explain(ctx, r)
			rejected(err, what)
			_, err = r.MarshalJSON()
			rejected(err, what)
		}
	}
	addHeader := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			inv.Headers = map[string]string{"id": bad}
			return next(ctx, inv)
		}
	}
	_, err := c.Client(mpreg.WithInterceptors(addHeader)).Call(ctx, "echo", 1)
	rejected(err, "the value of header")

	for _, path := range []string{"/call/Z%fcrich", "/call/echo?at=Z%fcrich", "/call/echo?node=Z%fcrich"} {
		w := httptest.NewRecorder()
		c.Node(0).Server().HTTP().ServeHTTP(w, httptest.NewRequest(http.MethodPost, "http://localhost"+path, strings.NewReader("[1]")))
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "not valid UTF-8") {
			t.Errorf("%s: got %d %s, want %v and the text %q", path, w.Code, w.Body, http.StatusBadRequest, "not valid UTF-8")
		}
	}
}

func TestDotEnvInLegacyCodePage(t *testing.T) {
	for text, want := range map[string]string{
		"MPREG_CLUSTER_ID=Z\xfcrich":                              "MPREG_CLUSTER_ID: line 1 of .env is not valid UTF-8",
		"CITY='Z\xfcrich'\nMPREG_TOKEN_FILE=\"/$CITY\"":           "MPREG_TOKEN_FILE: line 2 of .env is not valid UTF-8",
		"# Z\xfcrich\nCITY=Z\xfcrich\nMPREG_NAME=a # Z\xfcrich\n": "",
		"MPREG_NAME=Z\xfcrich\nMPREG_NAME=a":                      "",
	} {
		environment(t, text, nil)
		if cfg, err := mpreg.ConfigFromEnv(); want != "" {
			wantErrorText(t, err, want)
		} else if err != nil || cfg.Name != "a" {
			t.Errorf("%q: got %q, %v; want Name %q", text, cfg.Name, err, "a")
		}
		if _, _, err := mpreg.LookupEnv("CITY"); (err != nil) != strings.Contains(text, "CITY=") {
			t.Errorf("%q: LookupEnv: %v", text, err)
		}
		environment(t, "", nil)
		warnings(t, mpreg.Config{}) // or the next test's node would log them
	}
}

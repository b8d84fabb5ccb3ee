package main

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/overview"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
)

func TestTop(t *testing.T) {
	url := startNode(t, func(register func(string, any, ...string)) { register("work", func() {}, "gpu") })
	client := mpreg.NewClient(url, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	defer client.Close()
	s := &survey.Survey{Client: client}
	for calls := range int64(4) {
		for range calls {
			_, err := client.Call(t.Context(), "work")
			must(t, err)
		}
		o, err := overview.Take(t.Context(), s)
		if err != nil || len(o.Functions) != 1 || o.Functions[0].Sum.Took.Count() != calls {
			t.Fatalf("after %d more calls: %+v, %v", calls, o, err)
		}
	}
	if o := decoded[overview.Overview](t, "top", "--url", url, "-c", "1", "-i", "1ms"); o.Nodes[0].Name != "node-1" || o.Functions[0].Nodes != 1 {
		t.Errorf("in JSON: %+v", o)
	}
	expect(t, exitNotExecuted, "node-2", "top", "--url", url, "--node", "node-2")
	expect(t, exitOK, "gpu   node-1", "top", "work", "--url", url, "-c", "1", "-i", "1ms")
	expect(t, exitNotExecuted, `no node provides function "rest"`, "top", "rest", "--url", url)

	var drawn strings.Builder
	status := run(t.Context(), []string{"top", "--url", url}, stdio{in: strings.NewReader("xeq"), err: io.Discard, outDisplay: displayIn(&drawn)})
	if text := drawn.String(); status != exitOK || !strings.HasPrefix(text, screen.EnterScreen) || !strings.Contains(text, "sorted by errors") || !strings.HasSuffix(text, screen.LeaveScreen) {
		t.Errorf("on a terminal: status %d, %q", status, text)
	}
}

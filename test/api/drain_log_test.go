package mpreg_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestRequestedDrainLogsNoWarning(t *testing.T) {
	log := &testkit.Journal{All: true}
	allow := func(context.Context, *mpreg.Invocation) error { return nil }
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithLogger(log.Logger()), mpreg.WithDrainAuthorizer(allow))
	_, err := mpreg.Call[any](t.Context(), nodetest.Connect(t, s.URL()), "mpreg.drain", s.ID())
	testkit.Must(t, err)
	lines := log.Final(t)
	has := func(prefix string) bool {
		return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, prefix) })
	}
	if !has("INFO drain requested") || has("WARN") || has("ERROR") {
		t.Errorf("the log is:\n%s", strings.Join(lines, "\n"))
	}
}

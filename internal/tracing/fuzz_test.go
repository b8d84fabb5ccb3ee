package tracing_test

import (
	"regexp"
	"testing"

	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// FuzzTrace compares the accepted headers with the grammar of W3C Trace Context.
func FuzzTrace(f *testing.F) {
	const ids = "-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	for _, parent := range []string{"", "00" + ids, "00" + ids + "-a", "01" + ids + "-a", "ff" + ids} {
		f.Add(parent, "a=b")
		f.Add(parent, "a=\n")
	}
	var (
		grammar   = regexp.MustCompile(`(?s)^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}(-.*)?$`)
		forbidden = regexp.MustCompile(`(?s)^(ff|00.{54}|..-0{32}|.{35}-0{16})`)
		printable = regexp.MustCompile(`^[[:print:]]*$`)
	)
	f.Fuzz(func(t *testing.T, parent, state string) {
		gotParent, gotState := tracing.TraceFromContext(tracing.ContextWithTrace(t.Context(), parent, state))
		if !grammar.MatchString(parent) || forbidden.MatchString(parent) || len(parent) > wire.MaxName {
			parent = ""
		}
		if parent == "" || !printable.MatchString(state) || len(state) > 8192 {
			state = ""
		}
		if gotParent != parent || gotState != state {
			t.Errorf("got %q and %q, want %q and %q", gotParent, gotState, parent, state)
		}
	})
}

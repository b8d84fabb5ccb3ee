package main

import (
	"context"
	"io"
	"iter"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/newpb"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// These are the types of the service that the samples describe.
type (
	storedOrder struct {
		Cents  int            `json:"cents"`
		Note   *string        `json:"note,omitempty"`
		Items  map[string]int `json:"items"`
		Placed time.Time      `json:"placed"`
	}
	storedQuery struct {
		Text string `json:"text" validate:"required"`
	}
	storedTerms struct {
		Speed string `json:"speed" validate:"oneof=slow fast"`
		Cents int    `json:"cents" validate:"min=1,max=500"`
	}
	storedStage              int
	storedStageOutput[T any] struct {
		Result T `json:"result"`
	}
)

// A storedService is a version of that service. Each format has added functions to it, and changed none.
type storedService struct {
	resources []string
	functions registrations
	worker    string                    // its registrations
	advance   func(*mpreg.Server) error // registers a generated method
}

func newStoredService() *storedService {
	return &storedService{
		resources: []string{"ssd"},
		functions: registrations{
			"gét eu":   func(uint8) (o storedOrder) { return },
			"put":      func() {},
			"scale":    func(...float32) (f float32) { return },
			"search":   func(storedQuery) iter.Seq2[[]byte, error] { return nil },
			"upload":   func(io.Reader) (ok bool) { return },
			"transfer": mpreg.Func(func(string, storedTerms) {}, mpreg.Params("to", "terms")),
			"note":     func(*oldpb.Renumbered) (v *oldpb.NewValue) { return },
			"rename":   func(*oldpb.Renamed) {},
			"count":    func(*oldpb.Zigzag) {},
		},
		worker:  `{"fun":"render","locs":["gpu"]}`,
		advance: methodWithEnum(map[string]storedStage{"Lost": -1, "Packed": 0, "Sent": 1}),
	}
}

func methodWithEnum[T ~int](constants map[string]T) func(*mpreg.Server) error {
	exact.DeclareConstants(constants)
	impl := func(_ context.Context, stage T) (storedStageOutput[T], error) {
		return storedStageOutput[T]{stage}, nil
	}
	def := mpreg.Def[func(context.Context, T) (storedStageOutput[T], error)]("advance")
	method := exact.NewMethod(def, impl, exact.NewForm(nil, nil), "stage;result")
	return func(server *mpreg.Server) error { return method.Register(server, impl, nil) }
}

func (s *storedService) start(t *testing.T) (url string) {
	server := nodetest.NewServer(t, mpreg.Config{Name: "a", Resources: s.resources})
	for key, fn := range s.functions {
		words := strings.Fields(key)
		server.MustRegister(words[0], fn, words[1:]...)
	}
	must(t, s.advance(server))
	nodetest.Run(t, server)
	testkit.RegisterWorker(t, server.URL(), s.worker)
	return server.URL()
}

// storedChanges are the changes of the service that the expectations may name.
func storedChanges() map[string]func(*storedService) {
	replace := func(functions registrations) func(*storedService) {
		return func(s *storedService) { maps.Copy(s.functions, functions) }
	}
	return map[string]func(*storedService){
		"unchanged": func(*storedService) {},
		"resource":  func(s *storedService) { s.resources = nil },
		"locs": func(s *storedService) {
			s.functions["gét us"] = s.functions["gét eu"]
			delete(s.functions, "gét eu")
			s.worker = `{"fun":"render"}`
		},
		"types": replace(registrations{
			"gét eu": func(int8) (o storedQuery) { return },
			"scale":  func(float32) (f float32) { return },
			"search": func(storedQuery) []byte { return nil },
		}),
		"reader": replace(registrations{"upload": func([]byte) (ok bool) { return }}),
		"names":  replace(registrations{"transfer": mpreg.Func(func(string, storedTerms) {}, mpreg.Params("account", "terms"))}),
		"messages": replace(registrations{
			"note":   func(*newpb.Renumbered) (v *newpb.NewValue) { return },
			"rename": func(*newpb.Renamed) {},
			"count":  func(*newpb.Zigzag) {},
		}),
		"constants": func(s *storedService) {
			type storedStage int
			s.advance = methodWithEnum(map[string]storedStage{"Lost": -2, "Packed": 0, "Paid": 1, "Sent": 2})
		},
	}
}

// TestStoredBaselines checks each sample against versions of its service. The expectations have the output of mpreg check, by
// the name of a change and any flags.
func TestStoredBaselines(t *testing.T) {
	urls := make(map[string]string)
	for name, change := range storedChanges() {
		s := newStoredService()
		change(s)
		urls[name] = s.start(t)
	}
	eachStored(t, "testdata/stored/baselines", func(t *testing.T, sample string, want map[string][]string) {
		if want["unchanged"] == nil || len(want) < 2 {
			t.Fatal("the sample needs expectations for the unchanged service and for a change")
		}
		for key, lines := range want {
			words := strings.Fields(key)
			if urls[words[0]] == "" {
				t.Fatalf("unknown change %q", words[0])
			}
			got := execute(t.Context(), "", append([]string{"check", sample, "--url", urls[words[0]]}, words[1:]...)...)
			status := exitFailed
			if words[0] == "unchanged" {
				status = exitOK
			}
			if diff := cmp.Diff(lines, strings.Split(strings.TrimSpace(got.out), "\n")); diff != "" || got.status != status {
				t.Errorf("%s: got status %d and %q, want status %d (-want +got):\n%s", key, got.status, got.err, status, diff)
			}
		}
	})
}

// TestSavedFormat fails if mpreg check --save no longer writes the newest sample, so that a new format gets a sample too.
func TestSavedFormat(t *testing.T) {
	want := string(readStored(t, "testdata/stored/baselines/842701ff.json"))
	got := savedFrom(t, newStoredService().start(t))
	got = strings.ReplaceAll(got, "github.com/mpreg/mpreg/cmd/mpreg.", "main.") // a test binary has the full path of package main
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the format has changed: keep the sample, and add one for the new format (-sample +today):\n%s", diff)
	}
}

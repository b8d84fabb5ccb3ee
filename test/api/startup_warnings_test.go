package mpreg_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestWarningAboutClientToken(t *testing.T) {
	for name, test := range map[string]struct {
		token    string
		option   mpreg.ServerOption
		warnings int
	}{
		"open node":     {testkit.Secret, nil, 1},
		"own token":     {testkit.Secret, mpreg.WithToken("nodes"), 0},
		"authenticator": {testkit.Secret, mpreg.WithAuthenticator(namedByToken), 0},
		"no variable":   {"", nil, 0},
	} {
		t.Setenv("MPREG_TOKEN", test.token)
		var log testkit.Journal
		stop := nodetest.Run(t, nodetest.NewServer(t, mpreg.Config{}, test.option, mpreg.WithLogger(log.Logger())))
		testkit.Must(t, stop())
		got := strings.Join(log.Final(t), "\n")
		if strings.Count(got, "MPREG_TOKEN only applies") != test.warnings || strings.Contains(got, testkit.Secret) {
			t.Errorf("%s: got the log %q, want %d warnings, without the token", name, got, test.warnings)
		}
	}
}

func TestWarningAboutIgnoredInsecure(t *testing.T) {
	t.Setenv("MPREG_INSECURE", "true")
	for _, insecure := range []bool{false, true} {
		got := strings.Join(warnings(t, mpreg.Config{Insecure: insecure}), "\n")
		if strings.Contains(got, "MPREG_INSECURE is ignored") == insecure {
			t.Errorf("with Insecure %t, got the log %q", insecure, got)
		}
	}
}

func TestWarningAboutHiddenProbe(t *testing.T) {
	for name, test := range map[string]struct {
		beforeServe, afterServe []string
		warnings                int
	}{
		"catch-all":           {[]string{"/"}, []string{"/other"}, 1},
		"added while serving": {nil, []string{"GET /{page}"}, 1},
		"own probes":          {[]string{"/", "GET /readyz", "/healthz"}, nil, 0},
		"only one own probe":  {[]string{"/", "GET /readyz"}, nil, 1},
		"other routes":        {[]string{"GET /{$}", "POST /", "GET /assets/"}, nil, 0},
	} {
		var log testkit.Journal
		s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithLogger(log.Logger()))
		for _, pattern := range test.beforeServe {
			s.Handle(pattern, http.NotFoundHandler())
		}
		stop := nodetest.Run(t, s)
		for _, pattern := range test.afterServe {
			s.HandlePublic(pattern, http.NotFoundHandler())
		}
		testkit.Must(t, stop())
		if got := strings.Join(log.Final(t), "\n"); strings.Count(got, "hides the probe") != test.warnings {
			t.Errorf("%s: got the log %q, want %d warnings", name, got, test.warnings)
		}
	}
}

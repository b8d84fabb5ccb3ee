package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestContextPrecedence: which URL and credentials count. The command lines are only parsed.
func TestContextPrecedence(t *testing.T) {
	const (
		directory = "testdata/stored/contexts/"
		file      = directory + "72c70c8-edited.json" // it has relative paths
		prod      = "wss://db1.example.com:6747,wss://db2.example.com:6747"
		staging   = "dns+wss://staging.example.com:6747 { " +
			directory + "staging.token  " + directory + "me.pem " + directory + "me-key.pem }"
	)
	for _, row := range []struct{ variables, flags, want string }{
		{"", "", prod + " {secret  /etc/mpreg/ca.pem   }"},
		{"MPREG_TOKEN=local MPREG_TLS_CERT=node.pem", "", prod + " {secret  /etc/mpreg/ca.pem   }"},
		{"", "--token-file mine", prod + " { mine /etc/mpreg/ca.pem   }"},
		{"", "--url ws://other", "ws://other {     }"},
		{"MPREG_URL=ws://other", "", "ws://other {     }"},
		{"MPREG_CONTEXT=prod", "--url ws://other", "ws://other {     }"},
		{"", "--context prod --url wss://db3", "wss://db3 {secret  /etc/mpreg/ca.pem   }"},
		{"MPREG_CONTEXT=staging", "", staging},
		{"MPREG_URL=ws://other MPREG_TOKEN=local MPREG_CA=ca.pem", "--context staging", staging},
		{"MPREG_TOKEN=brief", "--context login", "wss://login.example.com {brief     }"},
		{"MPREG_URL=ws://other MPREG_CONTEXT=prod", "", "are both set"},
		{"", "--context prud", `unknown context "prud": ` + file + " defines login, prod, staging"},
		{"MPREG_URL=ws://other MPREG_TOKEN=local", "--context login", "wss://login.example.com {     }"},
		{"MPREG_TLS_SERVER_NAME=local", "", prod + " {secret  /etc/mpreg/ca.pem   }"},
		{"MPREG_TLS_SERVER_NAME=shop", "--url wss://other", "wss://other {     shop}"},
		{"MPREG_URL=", "", "MPREG_URL is empty"},
		{"MPREG_CONTEXT=", "", "MPREG_CONTEXT is empty"},
		{"", "--context=", "--context is empty"},
	} {
		t.Run(row.variables+" "+row.flags, func(t *testing.T) {
			t.Setenv("MPREG_CONTEXT_FILE", file)
			for variable := range strings.FieldsSeq(row.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			line, err := parse(t.Context(), strings.Fields("peers "+row.flags), stdio{})
			got := fmt.Sprint(err)
			if err == nil {
				c := line.Selected().Target.Interface().(peersCommand)
				got = fmt.Sprint(c.URL, " ", c.credentials)
			}
			if !strings.Contains(filepath.ToSlash(got), row.want) {
				t.Errorf("got  %s\nwant %s", got, row.want)
			}
		})
	}
}

func TestContexts(t *testing.T) {
	url := startNode(t, nil, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "staff"}, "secret")))
	file := filepath.Join(t.TempDir(), "new", "contexts.json")
	t.Setenv("MPREG_CONTEXT_FILE", file)
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("token", []byte("secret\n"), 0o600))
	expect(t, exitUsage, "does not exist, so nothing was sent", "peers")
	expect(t, exitUsage, "needs a URL", "context", "set", "a")
	expect(t, exitUsage, "needs a URL", "context", "set", "a", "--url", "wss://me:secret@host")
	expect(t, exitUsage, "invalid context name", "context", "set", "a b", "--url", url)
	expect(t, exitUsage, "contexts not saved", "context", "set", "a", "--url", url, "--ca", "missing")
	expect(t, exitUsage, "none are defined", "context", "use", "a")
	expect(t, exitOK, "(saved)", "context", "set", "a", "--url", url, "--token", "wrong")
	expect(t, exitOK, `"token":"(saved)"`, "context", "-o", "json")
	expect(t, exitNotExecuted, "check the token for context a", "peers", "--context", "a")
	expect(t, exitOK, url, "context", "set", "a", "--token-file", "token")
	expect(t, exitOK, "a*", "context", "use", "a")
	t.Chdir(t.TempDir())
	expect(t, exitOK, "hello", "call", "echo", "hello")
	expect(t, exitNotExecuted, "mpreg functions --context a lists", "call", "nothing")
	expect(t, exitOK, "a\t"+url, "complete", "peers", "--context", "")
	if got := (&target{URL: defaultURL()}).commandLine("peers"); got != "mpreg peers --url "+defaultURL() {
		t.Errorf("a hint for the default URL leads to the current context: %s", got)
	}
	testkit.WantPrivate(t, file)
	expect(t, exitOK, `"current":false`, "context", "use", "--none", "-o", "json")
	expect(t, exitOK, "[]", "context", "remove", "a", "-o", "json")
}

// TestContextFileKept: a change keeps all else that the file has, and a file that can't be read stays as it is.
func TestContextFileKept(t *testing.T) {
	whole, err := os.ReadFile("testdata/stored/contexts/72c70c8.json")
	must(t, err)
	file, url := filepath.Join(t.TempDir(), "contexts.json"), startNode(t, nil)
	t.Setenv("MPREG_CONTEXT_FILE", file)
	for _, row := range []struct {
		content []byte
		status  int
		says    string
	}{
		{whole, exitOK, "prod*"},
		{whole[:30], exitUsage, "malformed JSON at line 3"},
		{bytes.Replace(whole, []byte(`"ca"`), []byte(`"cas"`), 1), exitUsage, `unknown field "cas"`},
	} {
		must(t, os.WriteFile(file, row.content, 0o600))
		expect(t, row.status, row.says, "context", "use", "prod")
		expect(t, exitOK, "node-1", "peers", "--url", url)
		if now, _ := os.ReadFile(file); !bytes.Equal(now, row.content) {
			t.Errorf("the file has become\n%s", now)
		}
	}
}

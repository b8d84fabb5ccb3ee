package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLegacyCodePage(t *testing.T) {
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	expect(t, exitUsage, "word 3 after mpreg is not valid UTF-8", "call", "echo", "Z\xfcrich")
	expect(t, exitUsage, "invalid UTF-8", "run", file("{\"cmds\":[{\"name\":\"a\",\"fun\":\"echo\",\"args\":[\"Z\xfcrich\"]}]}"))
	if _, err := readTokens(file("# Z\xfcrich\nZ\xfcrich\n")); err == nil {
		t.Error("a token that is not UTF-8 was accepted")
	}
	t.Setenv("MPREG_CONTEXT_FILE", file("{\"contexts\":{\"a\":{\"url\":\"ws://a:1\",\"ca\":\"Z\xfcrich.pem\"}}}"))
	expect(t, exitUsage, "not valid UTF-8", "context", "list")
}

package testkit

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

// Secret is part of every value that a test expects not to be printed.
const Secret = "private-value"

// Printed returns v as fmt prints it with each verb, and as slog's text handler logs it, by the name of the form.
// It omits %p and %w, which fmt handles without calling the methods of v.
func Printed(v any) map[string]string {
	forms := make(map[string]string)
	for verb := range strings.FieldsSeq("%v %+v %#v %s %q %d %x %X %t %f %c %20.30v") {
		forms[verb] = fmt.Sprintf(verb, v)
	}
	var text strings.Builder
	slog.New(slog.NewTextHandler(&text, nil)).Info("", "err", v)
	forms["slog text"] = text.String()
	return forms
}

// Logged is like [Printed], and adds slog's JSON handler.
func Logged(v any) map[string]string {
	forms := Printed(v)
	var text strings.Builder
	slog.New(slog.NewJSONHandler(&text, nil)).Info("", "err", v)
	forms["slog JSON"] = text.String()
	return forms
}

// Marshaled is like [Logged], and adds [json.Marshal].
func Marshaled(v any) map[string]string {
	forms := Logged(v)
	data, err := json.Marshal(v)
	forms["json.Marshal"] = fmt.Sprint(string(data), err)
	return forms
}

// NoSecret fails the test for each form that contains [Secret], as text or in hexadecimal. It may be called from
// any goroutine.
func NoSecret(t testing.TB, what string, forms map[string]string) {
	t.Helper()
	for form, text := range forms {
		if strings.Contains(text, Secret) || strings.Contains(strings.ToLower(text), hex.EncodeToString([]byte(Secret))) {
			t.Errorf("%s with %s shows a secret: %.300s", what, form, text)
		}
	}
}

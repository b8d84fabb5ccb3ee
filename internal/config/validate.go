package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/go-playground/validator/v10"
)

// sharedValidator is built once, on first use, because it caches type information.
var sharedValidator = sync.OnceValue(func() *validator.Validate {
	v := validator.New(validator.WithRequiredStructEnabled())
	for tag, rule := range map[string]func(text, param string) bool{
		"origin":   func(text, _ string) bool { _, ok := parseOrigin(text); return ok || text == "*" },
		"nouser":   func(text, _ string) bool { return !HasUserinfo(text) },
		"utf8":     func(text, _ string) bool { return utf8.ValidString(text) },
		"zoned":    func(text, _ string) bool { _, err := netip.ParseAddr(text); return err == nil },
		"maxbytes": func(text, param string) bool { n, err := strconv.Atoi(param); return err == nil && len(text) <= n },
	} {
		check := func(f validator.FieldLevel) bool { return rule(f.Field().String(), f.Param()) }
		if err := v.RegisterValidation(tag, check); err != nil {
			panic(err) // only for an empty tag
		}
	}
	return v
})

func (c *Config) validate() error {
	err := sharedValidator().Struct(c)
	var fields validator.ValidationErrors
	if !errors.As(err, &fields) {
		return err
	}
	problems := make([]error, 0, len(fields))
	for _, f := range fields {
		field, index, _ := strings.Cut(f.StructField(), "[")
		at := ""
		if index != "" {
			at = " (entry " + strings.TrimSuffix(index, "]") + ")"
		}
		problems = append(problems, fmt.Errorf("mpreg: Config.%s%s, in the environment %s: %s",
			field, at, EnvVar(field), describeFieldError(f)))
	}
	return errors.Join(problems...)
}

// describeFieldError explains a validation failure and suggests a fix.
func describeFieldError(f validator.FieldError) string {
	text := fmt.Sprint(f.Value())
	tag := f.ActualTag()
	if tag == "required_with" {
		return "it is missing: a certificate and its private key belong together, and a node that asks others for certificates has its own"
	}
	if text == "" {
		tag = "required"
	}
	switch tag {
	case "nouser":
		return userinfoMessage
	case "url", "startswith=ws://|startswith=wss://", "startswith=ws://|startswith=wss://|startswith=dns+ws://|startswith=dns+wss://":
		return text + " is no URL of a node: " + suggestURL(text)
	case "origin":
		return text + " is no web origin: " + suggestOrigin(text)
	case "utf8":
		return fmt.Sprintf("%q is not UTF-8: save the script or the file that sets it as UTF-8", text)
	case "required":
		return "the entry is empty: is there a comma too many?"
	case "max", "maxbytes":
		return describeTooLong(f, text)
	case "gte", "lte":
		return text + " does not fit as a port, which is a number from 0 to 65535"
	case "lte=0|gte=512":
		return text + " does not fit: a message needs 512 bytes or more, and 0 means the default of 64 MiB"
	}
	return text + " does not fit as the address to listen on: " + suggestHost(text)
}

// suggestHost suggests a fix for an invalid listen address.
func suggestHost(text string) string {
	if strings.Contains(text, " #") {
		return commentHint
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" { // not a URL
		u = &url.URL{Host: text}
	}
	if host, port, err := net.SplitHostPort(u.Host); err == nil && host != "" && port != "" {
		return fmt.Sprintf("write %s, and the port %s in its own setting", host, port)
	}
	if u.Scheme != "" {
		return "write " + u.Hostname()
	}
	return "it looks like 127.0.0.1, ::1, 0.0.0.0 or node.example.com"
}

func describeTooLong(f validator.FieldError, text string) string {
	if f.Kind() == reflect.Slice {
		return fmt.Sprintf("it has %d entries, and at most %s are allowed", reflect.ValueOf(f.Value()).Len(), f.Param())
	}
	unit, n := "characters", utf8.RuneCountInString(text)
	if f.ActualTag() == "maxbytes" {
		unit, n = "bytes", len(text)
	}
	return fmt.Sprintf("%s has %d %s, and at most %s are allowed", text, n, unit, f.Param())
}

package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/shellword" //nolint:depguard // quotes as a node does
)

// momentary are limits that many calls together fill, by their names in an
// error's details. A call that hit such a limit may well fit in a moment later.
// A call that is too large by itself never does.
var momentary = []any{"in_flight", "in_flight_per_link", "in_flight_bytes", "calls_per_link", "max_concurrent", "large_frames"}

// hint says what to do next, if that is sure to help and not plain from the
// message.
func (f *callFailure) hint(e *mpreg.Error) string {
	if e.Executed == mpreg.ExecutedNo {
		return f.refusalHint(e)
	}
	switch {
	case e.Code == mpreg.NotFound && e.Function == "mpreg.describe":
		return f.notFoundHint()
	case e.Code == mpreg.DeadlineExceeded:
		return f.timeoutHint(e)
	case e.Code == mpreg.Internal && e.Node != "" && e.Details["cause"] == nil: // otherwise the error is that of another call
		return fmt.Sprintf("see the log of node %s for details", e.Node)
	}
	return ""
}

// refusalHint is the hint for a call that surely did not run. If the function
// ran, the same code is about the function's own work, of which nothing is
// known here.
func (f *callFailure) refusalHint(e *mpreg.Error) string {
	if f.wrongSeparator(e) {
		return "separate multiple URLs in --url or MPREG_URL with commas"
	}
	if lacksProvider(e) {
		return f.notFoundHint()
	}
	_, isReference := e.Details["reference"] // to a result that does not fit
	switch e.Code {
	case mpreg.InvalidArgument:
		if e.Node == "" && strings.HasPrefix(e.Message, invalidURL) {
			return "check the URL in --url or MPREG_URL"
		}
		if e.Node == "" { // no node has seen the call, so the URL or the token is wrong
			return "check the URL (--url or MPREG_URL) and the token (--token or MPREG_TOKEN)"
		}
		if strings.HasPrefix(e.Message, "cannot map over ") {
			return `each reference in "for_each" must lead to a list or null`
		}
		if flags := f.keywordFlags(e); flags != "" {
			return "pass keyword arguments as flags: " + flags
		}
		if match := unquotedString.FindStringSubmatch(e.Message); match != nil && !f.graph {
			return fmt.Sprintf(`to send %s as a string, quote it as JSON: '"%[1]s"'`, match[1])
		}
		if !isReference {
			return f.target.commandLine("describe", e.Function) + " shows its signature"
		}
	case mpreg.InvalidRequest:
		if _, by, sharded := strings.Cut(e.Message, " is sharded by "); sharded && !f.graph {
			if strings.HasPrefix(by, "key") {
				return "select the shard with --key"
			}
			return "select the shard with --loc, or all with --each"
		}
	case mpreg.DeadlineExceeded:
		return f.timeoutHint(e)
	case mpreg.Internal:
		if e.Node != "" {
			return fmt.Sprintf("see the log of node %s for details", e.Node)
		}
	case mpreg.Unauthenticated:
		return f.credentialsHint(e)
	case mpreg.PermissionDenied:
		if e.Function == "mpreg.drain" && strings.Contains(e.Message, "access file") {
			return `see "Adding an access file to a secured cluster" in docs/guides/authorization.md`
		}
	case mpreg.Unavailable:
		return f.unavailableHint(e)
	case mpreg.ResourceExhausted:
		if slices.Contains(momentary, e.Details["limit"]) {
			return f.repeatHint(e)
		}
	}
	return ""
}

// credentialsHint is the hint for a caller that the node did not authenticate.
func (f *callFailure) credentialsHint(e *mpreg.Error) string {
	t := f.target
	switch {
	case strings.Contains(e.Message, "SPIFFE ID"):
		return "" // the message has the remedy
	case strings.Contains(e.Message, "and there is no token"):
		return "provide a token with --token-file, or give the certificate an entry in the node's access file or authenticator"
	case t.TLSCert != "" && (strings.Contains(e.Message, "trusted CA") || strings.Contains(e.Message, "from a CA")):
		return "check that one of the node's client CAs issued " + t.TLSCert + " and, if the node is mounted, that its server requests certificates"
	case strings.Contains(e.Message, "client certificate"):
		return "pass a client certificate with --tls-cert and --tls-key; mpreg cert --client NAME creates one in the CA's directory"
	case t.sendsJWT():
		return "the node's log says why it rejected this JWT, such as its expiry, issuer or audience"
	case t.implied != nil && t.Token != "" && t.Token == t.implied.Token:
		return "check the token for context " + t.Context
	case t.Token != "":
		return "check the token in --token or MPREG_TOKEN"
	case t.TokenFile != "":
		return fmt.Sprintf("check the token in %s; if the node has an access file, it must list the output of mpreg token --hash %s",
			t.TokenFile, shellword.Quote(t.TokenFile))
	}
	return "provide a token with --token-file, MPREG_TOKEN_FILE or MPREG_TOKEN"
}

// sendsJWT reports whether the token looks like a JWT: three parts, of which the first is a JSON object in base64.
func (c *credentials) sendsJWT() bool {
	token, _ := c.firstToken() // an unreadable file has an error of its own
	return strings.HasPrefix(token, "eyJ") && strings.Count(token, ".") == 2
}

// unquotedString matches the error for a whole argument that reads as JSON although a string was meant.
var unquotedString = regexp.MustCompile(`: value is (?:the number )?([-+.\deE]+|true|false), and must be a string$`)

// keywordArgument matches an argument that was probably meant for --kw.
var keywordArgument = regexp.MustCompile(`^[\pL_][\pL\d_-]*=`)

// keywordFlags returns the call's trailing name=value arguments as --kw flags, if the error shows that
// the function takes keyword arguments in their place. Otherwise it returns "".
func (f *callFailure) keywordFlags(e *mpreg.Error) string {
	words := f.target.words
	first := len(words)
	for first > 0 && keywordArgument.MatchString(words[first-1]) {
		first--
	}
	notObject := e.Details["argument"] == int64(first) && strings.Contains(e.Message, "must be an object")
	if !notObject && !strings.Contains(e.Message, fmt.Sprintf("or %d plus keyword arguments", first)) {
		return ""
	}
	var flags []string
	for _, word := range words[first:] {
		name, value, _ := strings.Cut(word, "=")
		flags = append(flags, "--kw "+name+"="+shellword.Quote(value))
	}
	return strings.Join(flags, " ")
}

// separated fits a URL whose host contains what people write between several URLs.
var separated = regexp.MustCompile(`^\s*[^:/]+://[^/?#]*[;|\s]\s*\S`)

// wrongSeparator reports whether a call reached no node because the URLs are not
// separated by commas.
func (f *callFailure) wrongSeparator(e *mpreg.Error) bool {
	return e.Node == "" && (e.Code == mpreg.InvalidArgument || unreachable(f.err)) &&
		slices.ContainsFunc(strings.Split(f.target.URL, ","), separated.MatchString)
}

// notFoundHint is the hint for a function or a node that does not exist.
func (f *callFailure) notFoundHint() string {
	question := ""
	if f.meant != "" {
		question = fmt.Sprintf("did you mean %q? ", f.meant)
	}
	if f.target.Node != "" {
		return question + f.target.commandLine("peers") + " lists the nodes and their functions"
	}
	return question + f.target.commandLine("functions") + " lists the available functions and their locs"
}

func (f *callFailure) timeoutHint(e *mpreg.Error) string {
	if _, foreign := e.Details["cause"]; foreign || f.target.Timeout == 0 {
		return "" // the deadline is not that of --timeout
	}
	return "increase --timeout"
}

// alertUnknownCA is the TLS alert of a node that does not trust the issuer of a client certificate.
const alertUnknownCA tls.AlertError = 48

func (f *callFailure) unavailableHint(e *mpreg.Error) string {
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](f.err)
	_, plain := errors.AsType[tls.RecordHeaderError](f.err)
	said := f.err.Error()
	switch {
	case unreachable(f.err):
		return "check that a node is listening at " + maskURLs(f.target.URL) + ", or set --url or MPREG_URL"
	case untrusted:
		return "pass the cluster's CA certificate with --ca or MPREG_CA"
	case f.target.TLSCert != "" && strings.Contains(said, alertUnknownCA.Error()):
		return "check that a CA in the node's --tls-client-ca issued " + f.target.TLSCert
	case plain:
		return "the node does not use TLS; use a ws:// URL"
	case strings.Contains(said, "HTTP 400") && strings.Contains(said, "HTTPS"): // as Go's servers and nginx say it
		return "the node uses TLS; use a wss:// URL"
	case e.Details["required_shards"] != nil:
		return f.target.commandLine("peers") + " lists the nodes, their states and their functions"
	case f.target.Node != "" && (strings.Contains(said, "it is dead") || strings.Contains(said, "it has left the cluster")):
		return "choose another node, or omit --node; " + f.target.commandLine("peers") + " lists the nodes and their states"
	case e.Node == "" && strings.Contains(said, "it is draining"):
		return "the node is shutting down; use another node"
	case e.Node != "":
		return f.repeatHint(e)
	}
	return ""
}

// repeatHint is the hint for a refusal that does not last.
func (f *callFailure) repeatHint(e *mpreg.Error) string {
	if !f.nothingExecuted(e) {
		return ""
	}
	return "nothing was executed, so it is safe to retry"
}

// commandLine returns another command line for the same cluster. It has flags
// for everything that differs from the context, or from the environment.
func (t *target) commandLine(command string, args ...string) string {
	line := []string{"mpreg", command}
	implied := &savedContext{
		URL: cmp.Or(inEnvironment("MPREG_URL"), defaultURL()), CA: inEnvironment("MPREG_CA", "MPREG_TLS_CA"),
		Token: inEnvironment("MPREG_TOKEN"), TokenFile: inEnvironment("MPREG_TOKEN_FILE"),
		TLSCert: inEnvironment("MPREG_TLS_CERT"), TLSKey: inEnvironment("MPREG_TLS_KEY"),
		TLSServerName: inEnvironment("MPREG_TLS_SERVER_NAME"),
	}
	if t.implied != nil {
		line, implied = append(line, "--context", t.Context), t.implied
	} else if hasContext() {
		implied.URL = ""
	}
	for _, s := range t.settings(implied) {
		switch {
		case *s.value == s.saved:
		case s.flag == "token":
			line = append(line, "--token", "TOKEN") // a secret must not get into logs
		default:
			line = append(line, "--"+s.flag, *s.value)
		}
	}
	line = append(line, args...)
	for i, word := range line {
		line[i] = shellword.Quote(word)
	}
	return strings.Join(line, " ")
}

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/overview"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/health"
)

type doctorCommand struct {
	target
	FailOn string `enum:"checks,critical,warning" default:"checks" help:"What makes the exit status 3: checks, or also critical problems, or also those with a warning."`
}

// errUnwell ends a command that has printed itself what does not work.
var errUnwell = errors.New("a check failed")

// Help shows what the flags don't.
func (*doctorCommand) Help() string {
	return `For each URL, doctor checks DNS resolution, the TCP connection, TLS, authentication, the node's version, clock skew and readiness. It stops at the first failed check and prints the cause and a suggested fix. A check marked - could not be made, for example because the token does not allow it. One marked warn found a node that accepts connections but is not ready, or a certificate that expires soon. Neither is a failure. Nor are the cluster's problems, which doctor then lists as mpreg top does, unless --fail-on says so. --timeout applies to each check. The exit status is 3 if any check fails, as it does on a draining node.

  mpreg doctor
  mpreg doctor --url wss://10.0.0.1:6747,wss://10.0.0.2:6747 --ca ca.pem`
}

// finding is what a step of the examination has shown.
type finding struct {
	Step  string `json:"step"`
	OK    bool   `json:"ok"`
	Found string `json:"found"`
	Do    string `json:"do,omitempty"`

	label string // replaces Step in text output, if set
}

// inconclusive starts the finding of a check that could not be made. It is not a failure.
const inconclusive = "unknown: "

// checkup has the findings about a URL. The last one may be a failure, which
// ends the examination, and so may that of the clock.
type checkup struct {
	URL   string    `json:"url"`
	Steps []finding `json:"steps"`

	// The first URL of each cluster that passes every step has its problems, or the reason why they are unknown.
	Problems        []overview.Problem `json:"problems,omitzero"`
	ProblemsMissing string             `json:"problems_missing,omitempty"`
}

// Run examines all URLs, also after one that does not work: a client would try
// the next one and hide the trouble.
func (c *doctorCommand) Run(ctx context.Context, std stdio) error {
	if _, err := c.options(); err != nil {
		return err
	}
	config, err := c.tlsConfig()
	if err != nil {
		return err
	}
	var all []checkup
	var clusters surveyedClusters
	for text := range strings.SplitSeq(c.URL, ",") {
		patient := examination{target: c.target, tls: config}
		patient.URL = strings.TrimSpace(text)
		d := checkup{URL: patient.URL, Steps: patient.run(ctx)}
		if !d.failed() {
			clusters.addProblems(ctx, &patient, &d)
		}
		all = append(all, d)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if err := c.show(std, all); err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(d checkup) bool { return d.failed() || c.failsOn(&d) }) {
		return errUnwell
	}
	return nil
}

// failsOn reports whether the cluster has a problem that --fail-on selects, or may have one.
func (c *doctorCommand) failsOn(d *checkup) bool {
	selected := func(p overview.Problem) bool { return p.Severity == "critical" || p.Severity == c.FailOn }
	return c.FailOn != "checks" && (d.ProblemsMissing != "" || slices.ContainsFunc(d.Problems, selected))
}

func (d *checkup) failed() bool {
	return slices.ContainsFunc(d.Steps, func(f finding) bool { return !f.OK })
}

func (c *doctorCommand) show(std stdio, all []checkup) error {
	if c.Output == "json" {
		return writeJSON(std.out, all)
	}
	for _, d := range all {
		if _, err := std.out.Write(d.text()); err != nil {
			return err
		}
	}
	return nil
}

func (d *checkup) text() []byte {
	lines := [][]string{{screen.Printable(maskURLs(d.URL))}}
	for _, f := range d.Steps {
		mark := "ok"
		switch {
		case !f.OK:
			mark = "FAILED"
		case strings.HasPrefix(f.Found, inconclusive):
			mark = "-"
		case f.Do != "":
			mark = "warn"
		}
		lines = append(lines, []string{"  " + mark, cmp.Or(f.label, f.Step), screen.Printable(f.Found)})
		if f.Do != "" {
			lines = append(lines, []string{"", "", "-> " + screen.Printable(f.Do)})
		}
	}
	return screen.Aligned(append(lines, d.problemLines()...))
}

// examination is that of one URL, the URL of its target.
type examination struct {
	target
	tls   *tls.Config
	url   *url.URL
	steps []finding

	clusterID   string // empty if the caller may not read the node's status
	nodeVersion string // of the library; empty if the caller may not read the node's status
}

// run takes the steps in the order in which a client depends on them.
func (x *examination) run(ctx context.Context) []finding {
	type step struct {
		name string
		take func(context.Context) (found, do string, err error)
	}
	steps := []step{{"log in", x.logIn}} // which says what is wrong with a URL that is none
	if u, err := url.Parse(x.URL); err == nil && (u.Scheme == "ws" || u.Scheme == "wss") && u.Hostname() != "" {
		x.url = u
		steps = []step{{"resolve", x.resolve}, {"reach", x.reach}}
		if u.Scheme == "wss" {
			steps = append(steps, step{"TLS", x.secure})
		}
		steps = append(steps, step{"log in", x.logIn}, step{"version", x.version}, step{"clock", x.clock}, step{"ready", x.ready})
	}
	label := ""
	if x.url == nil {
		label = "URL"
	}
	for _, s := range steps {
		limited, cancel := context.WithTimeout(ctx, x.limit())
		found, do, err := s.take(limited)
		deadline, _ := limited.Deadline()
		cancel()
		if err != nil {
			found = strings.TrimPrefix(err.Error(), "mpreg: ")
			if x.url != nil && (s.name == "TLS" || s.name == "log in") && !time.Now().Before(deadline) {
				found = fmt.Sprintf("the port accepts connections, but nothing responded within %v", x.limit())
				do = "check whether the node's process is stopped or overloaded, and any proxy in front of it; or raise --timeout"
			}
		}
		x.steps = append(x.steps, finding{Step: s.name, OK: err == nil, Found: found, Do: do, label: label})
		if err != nil {
			break
		}
	}
	return x.steps
}

func (x *examination) resolve(ctx context.Context) (found, do string, err error) {
	addresses, err := net.DefaultResolver.LookupHost(ctx, x.url.Hostname())
	if err != nil {
		return "", "check the host name in the URL and this machine's DNS settings", err
	}
	return strings.Join(addresses, ", "), "", nil
}

func (x *examination) reach(ctx context.Context) (found, do string, err error) {
	start := time.Now()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", x.address())
	if err != nil {
		if ctx.Err() != nil {
			return "", "check that the host is up and that no firewall blocks the port", err
		}
		return "", "check that a node is listening at this address; a node prints its URL at startup", err
	}
	defer conn.Close()
	return fmt.Sprintf("%s in %.3f ms", conn.RemoteAddr(), screen.Milliseconds(time.Since(start))), "", nil
}

// address returns the host and port to dial.
func (x *examination) address() string {
	port := x.url.Port()
	switch {
	case port != "":
	case x.url.Scheme == "wss":
		port = "443"
	default:
		port = "80"
	}
	return net.JoinHostPort(x.url.Hostname(), port)
}

func (x *examination) secure(ctx context.Context) (found, do string, err error) {
	conn, err := (&tls.Dialer{Config: x.tls}).DialContext(ctx, "tcp", x.address())
	if err != nil {
		return "", x.tlsAdvice(err), err
	}
	defer conn.Close()
	secured, ok := conn.(*tls.Conn)
	if !ok || len(secured.ConnectionState().PeerCertificates) == 0 {
		return "", "", errors.New("node presented no certificate")
	}
	state := secured.ConnectionState()
	var own *x509.Certificate
	if len(x.tls.Certificates) > 0 {
		own = x.tls.Certificates[0].Leaf
	}
	end := state.PeerCertificates[0].NotAfter
	return "certificate trusted, expires " + utc(end), expiryAdvice(state.VerifiedChains, own), nil
}

// expiryAdvice names the certificates that expire soon. chains lead from the node's certificate to a
// trusted CA, and one of them is enough. own is the client's certificate, or nil.
func expiryAdvice(chains [][]*x509.Certificate, own *x509.Certificate) string {
	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	longest := slices.MaxFunc(chains, func(a, b []*x509.Certificate) int {
		return byExpiry(slices.MinFunc(a, byExpiry), slices.MinFunc(b, byExpiry))
	})
	var advice []string
	if isDue(longest[0]) {
		advice = append(advice, "the node's certificate expires soon; renew it")
	}
	for _, ca := range longest[1:] {
		if isDue(ca) {
			advice = append(advice, fmt.Sprintf("the CA %q expires %s; replace it", ca.Subject.CommonName, utc(ca.NotAfter)))
		}
	}
	if own != nil && isDue(own) {
		advice = append(advice, "this client's certificate expires "+utc(own.NotAfter)+"; renew it")
	}
	return strings.Join(advice, "; ")
}

func isDue(c *x509.Certificate) bool { return !time.Now().Before(health.CertificateDue(c)) }

func utc(t time.Time) string { return t.UTC().Format(time.DateTime) + " UTC" }

func (x *examination) tlsAdvice(err error) string {
	_, otherName := errors.AsType[x509.HostnameError](err)
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case otherName:
		return "connect with a host name listed in the certificate, pass one as --tls-server-name, or reissue the certificate with this name"
	case isInvalid && invalid.Reason == x509.Expired:
		return "renew the node's certificate, or correct this machine's clock"
	case plain:
		return "the node does not use TLS; use a ws:// URL"
	}
	return (&callFailure{err: err, target: &x.target}).unavailableHint(new(mpreg.Error))
}

// logIn asks the node for its condition, which a caller without the right token
// does not get.
func (x *examination) logIn(ctx context.Context) (found, do string, err error) {
	client, err := x.client()
	if err != nil {
		return "", "", err
	}
	defer client.Close()
	s, err := mpreg.Call[status](ctx, client, "mpreg.status")
	if denied(err, "mpreg.status") {
		return "authenticated; this caller may not call mpreg.status, so the node's state is not shown", "", nil
	}
	if err != nil {
		err = x.withURLSuggestion(err)
		if e, ok := errors.AsType[*mpreg.Error](err); ok {
			do = (&callFailure{err: err, target: &x.target}).hint(e)
		}
		return "", do, err
	}
	x.clusterID = s.Cluster
	x.nodeVersion = s.MpregVersion
	if s.State == "draining" {
		do = "the node is shutting down; use another node"
	}
	delete(s.Members, "left") // these may have restarted, and the problems name those that have not
	delete(s.Members, "dead")
	return fmt.Sprintf("%s of cluster %q is %s; members: %s", s.Node, s.Cluster, s.State, screen.MemberCounts(s.Members)), do, nil
}

package nodecalltest_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// The indexes of the services in fourServices, with which every larger cluster begins too.
const storefront, reports, billing, admin = 0, 1, 2, 3

var fourServices = []string{"storefront", "reports", "billing", "admin"}

// Lines of an access file.
const (
	limit = "node_call = ['quote', 'hook']"
	trial = "node_call_trial = true"
)

// accessFile returns a file that begins with top, and has an entry for the client ops and for each service. rules has a
// service's name, then the further lines of its entry, and so on.
func accessFile(top string, rules ...string) string {
	var text strings.Builder
	text.WriteString(top + "\n[[caller]]\nname = 'ops'\ncertificate = 'CN=ops'\ncall = ['*']\n")
	for _, name := range fourServices {
		fmt.Fprintf(&text, "[[caller]]\nname = %q\ncertificate = 'CN=%[1]s'\nnode = true\ncall = ['*']\n", name)
		if i := slices.Index(rules, name); i >= 0 {
			text.WriteString(rules[i+1] + "\n")
		}
	}
	return text.String()
}

var (
	unrestricted = accessFile("")
	onTrial      = accessFile(trial, "reports", limit)
	enforced     = accessFile("", "reports", limit)
)

// A shop is a cluster in a synctest bubble, in which each service has a certificate.
type shop struct {
	*mpregtest.Cluster
	t        *testing.T
	services []string // of each node
	ca       *testkit.CA
	files    map[string]mpreg.TLSFiles // by holder
	rules    string                    // the name of billing's access file

	charges atomic.Int64
	audit   testkit.Journal // billing's
}

// newShop starts a node for each of services. The nodes of billing get the access file with the given text.
func newShop(t *testing.T, services []string, text string, opts ...mpregtest.Option) *shop {
	t.Helper()
	s := &shop{t: t, services: services, ca: testkit.NewCA(t), files: make(map[string]mpreg.TLSFiles)}
	s.audit.All = true
	for _, holder := range append([]string{"ops"}, fourServices...) {
		s.issue(holder)
	}
	s.rules = filepath.Join(t.TempDir(), "billing.toml")
	s.replace(text)
	others := filepath.Join(t.TempDir(), "others.toml")
	testkit.Must(t, os.WriteFile(others, []byte(unrestricted), 0o600))
	options := func(i int) []mpreg.ServerOption {
		if services[i] == "billing" {
			return s.open(s.rules, s.audit.Logger())
		}
		return s.open(others, testkit.Quiet)
	}
	opts = append(opts, mpregtest.Config(s.configure), mpregtest.ServerOptions(options), mpregtest.Setup(s.register))
	s.Cluster = mpregtest.NewCluster(t, len(services), opts...)
	return s
}

// open returns the options of a node with the named access file.
func (s *shop) open(name string, audit *slog.Logger) []mpreg.ServerOption {
	file, err := access.Open(name)
	testkit.Must(s.t, err)
	return append(file.Options(audit), mpreg.WithLogger(testkit.Quiet))
}

// issue gives holder a certificate that is valid for the hosts of its nodes.
func (s *shop) issue(holder string) {
	var hosts []string
	for i, service := range s.services {
		if service == holder {
			hosts = append(hosts, host(i))
		}
	}
	cert, key := s.ca.IssueHost(holder, hosts...)
	s.files[holder] = mpreg.TLSFiles{Cert: cert, Key: key}
}

func host(node int) string { return fmt.Sprint("node-", node) }

func (s *shop) configure(i int, cfg *mpreg.Config) {
	cfg.TLSCert = s.files[s.services[i]].Cert
	cfg.TLSKey = s.files[s.services[i]].Key
	cfg.TLSCA = s.ca.File
	cfg.TLSClientCA = s.ca.File
	for j, url := range cfg.Peers {
		cfg.Peers[j] = strings.Replace(url, "ws:", "wss:", 1)
	}
}

// unreachable keeps the given nodes from being dialed, even as seeds.
func unreachable(nodes ...int) mpregtest.Option {
	return mpregtest.Config(func(i int, cfg *mpreg.Config) {
		cfg.Unreachable = slices.Contains(nodes, i)
		for _, n := range nodes {
			cfg.Peers = slices.DeleteFunc(cfg.Peers, func(url string) bool { return strings.HasSuffix(url, host(n)) })
		}
	})
}

// replace writes a new version of billing's file. Its modification time follows the fake clock, because the real one may
// not advance between two versions.
func (s *shop) replace(text string) {
	s.t.Helper()
	testkit.Must(s.t, os.WriteFile(s.rules+".new", []byte(text), 0o600))
	testkit.Must(s.t, os.Chtimes(s.rules+".new", time.Now(), time.Now()))
	testkit.Must(s.t, atomicfile.Rename(s.rules+".new", s.rules))
}

// reload replaces billing's file, and waits until it is in effect.
func (s *shop) reload(text string) {
	s.t.Helper()
	s.replace(text)
	testkit.Pass(2 * time.Second)
}

// tlsOf returns the TLS configuration of a client with the certificate of holder.
func (s *shop) tlsOf(holder string) *tls.Config {
	s.t.Helper()
	own, err := tls.LoadX509KeyPair(s.files[holder].Cert, s.files[holder].Key)
	testkit.Must(s.t, err)
	config := s.ca.Trusted()
	config.Certificates = []tls.Certificate{own}
	return config
}

// charge returns its sender.
func (s *shop) charge(ctx context.Context, _ string) string {
	s.charges.Add(1)
	return mpreg.InfoFromContext(ctx).Sender
}

func one(item string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) { yield(item, nil) }
}

func (s *shop) register(i int, n *mpreg.Server) error {
	service := s.services[i]
	n.Handle("POST /buy", buyHandler(n))
	n.MustRegister("cart", func() []string { return []string{"a"} }, service)
	n.MustRegister("checkout", func(ctx context.Context) (string, error) {
		return mpreg.Call[string](ctx, mpreg.FromContext(ctx), "charge", "")
	}, service)
	if service == "admin" {
		n.MustRegister("large", func() string { return strings.Repeat("x", 1<<20) })
	}
	if service == "billing" {
		n.MustRegister("quote", func() string { return "q" })
		n.MustRegister("charge", s.charge)
		n.MustRegister("charge.safe", mpreg.Func(s.charge, mpreg.Idempotent()))
		n.MustRegister("charge.stream", func(ctx context.Context) iter.Seq2[string, error] { return one(s.charge(ctx, "")) })
		n.MustRegister("charge.upload", func(ctx context.Context, items iter.Seq2[string, error]) (string, error) {
			for item, err := range items {
				return s.charge(ctx, item), err
			}
			return "", errors.New("the upload has lost its item")
		})
	}
	return nil
}

// buyHandler calls charge for the sender of an HTTP request.
func buyHandler(n *mpreg.Server) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var sender string
		client, err := n.ClientFor(r)
		if err == nil {
			sender, err = mpreg.Call[string](r.Context(), client, "charge", "")
		}
		if err != nil {
			w.WriteHeader(mpreg.HTTPStatus(err))
		}
		json.NewEncoder(w).Encode(sender)
	}
}

// own returns the client with which a node calls on its own behalf.
func (s *shop) own(node int) *mpreg.Client { return s.Node(node).Server().Client() }

// client returns a client of a node that presents the certificate of holder.
func (s *shop) client(node int, holder string) *mpreg.Client {
	return s.Node(node).Client(mpreg.WithTLS(s.tlsOf(holder)))
}

func (s *shop) call(c *mpreg.Client, function string, args ...any) (string, error) {
	return mpreg.Call[string](s.t.Context(), c.With(mpreg.Timeout(time.Minute)), function, args...)
}

// chargeFrom returns a call of charge by a node itself.
func (s *shop) chargeFrom(node int) func() (string, error) {
	return func() (string, error) { return s.call(s.own(node), "charge", "") }
}

// wantCharge checks that call runs charge once, and that charge sees the given sender.
func (s *shop) wantCharge(what string, call func() (string, error), sender string) {
	s.t.Helper()
	before := s.charges.Load()
	seen, err := call()
	synctest.Wait()
	if ran := s.charges.Load() - before; err != nil || seen != sender || ran != 1 {
		s.t.Errorf("%s: charge ran %d times with the sender %q and the error %v, want once with %q", what, ran, seen, err, sender)
	}
}

// wantRejection checks that call fails with code, and does not run charge.
func (s *shop) wantRejection(what string, call func() (string, error), code mpreg.Code) {
	s.t.Helper()
	before := s.charges.Load()
	_, err := call()
	synctest.Wait()
	if ran := s.charges.Load() - before; !errors.Is(err, code) || ran != 0 {
		s.t.Errorf("%s: charge ran %d times with the error %v, want no run and %v", what, ran, err, code)
	}
}

// wantRecords checks that billing has written audit records since the last check, and that each contains all of parts. If
// there are no parts, it checks that there is no record.
func (s *shop) wantRecords(what string, parts ...string) {
	s.t.Helper()
	synctest.Wait()
	records := s.takeRecords("audit:")
	if (len(records) == 0) != (len(parts) == 0) {
		s.t.Errorf("%s: got the audit records %q, want records with %q", what, records, parts)
	}
	for _, record := range records {
		for _, part := range parts {
			if !strings.Contains(record+"\n", part) {
				s.t.Errorf("%s: the audit record %q lacks %q", what, record, part)
			}
		}
	}
}

// takeRecords empties billing's audit log, and returns the lines that contained text.
func (s *shop) takeRecords(text string) []string {
	return slices.DeleteFunc(s.audit.Take(), func(line string) bool { return !strings.Contains(line, text) })
}

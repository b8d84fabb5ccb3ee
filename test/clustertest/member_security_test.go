package clustertest_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A holder is whose credentials a node has. Except for nobody, it is also their token.
type holder string

const (
	member  holder = "member"
	foreign holder = "foreign" // a node of another cluster with the same kind of security
	worker  holder = "worker"
	nobody  holder = ""
)

// A site has the files of a cluster's security. Nodes trust both of its CAs for servers, as they would a public one.
type site struct {
	directory
	clientCA, otherCA *testkit.CA
	serverCAs         string
}

func newSite(t *testing.T) *site {
	s := &site{directory: newDirectory(t), clientCA: testkit.NewCA(t), otherCA: testkit.NewCA(t)}
	var both []string
	for _, ca := range []*testkit.CA{s.clientCA, s.otherCA} {
		pem, err := os.ReadFile(ca.File)
		testkit.Must(t, err)
		both = append(both, string(pem))
	}
	s.serverCAs = s.write("cas.pem", both...)
	return s
}

// useTLS gives node i a certificate from ca, and makes its peers wss URLs.
func (s *site) useTLS(i int, cfg *mpreg.Config, ca *testkit.CA) {
	cfg.TLSCert, cfg.TLSKey = ca.IssueHost(fmt.Sprint("node-", i))
	cfg.TLSCA = s.serverCAs
	for j, peer := range cfg.Peers {
		cfg.Peers[j] = "wss" + peer[len("ws"):]
	}
}

// useMutualTLS is useTLS for the credentials of h. Workers have a certificate from the cluster's CA.
func (s *site) useMutualTLS(i int, cfg *mpreg.Config, h holder) {
	ca := s.clientCA
	if h == foreign || h == nobody {
		ca = s.otherCA
	}
	s.useTLS(i, cfg, ca)
	if h != nobody {
		cfg.TLSClientCA = ca.File
	}
}

// accessFile returns the options of an access file with the given entries.
func (s *site) accessFile(name string, entries ...string) []mpreg.ServerOption {
	file, err := access.Open(s.write(name, entries...))
	testkit.Must(s.t, err)
	return file.Options(testkit.Quiet)
}

func tokenEntry(token holder, right string) string {
	return fmt.Sprintf("[[caller]]\nname = %q\ntoken = 'sha256:%x'\n%s = true", token, sha256.Sum256([]byte(token)), right)
}

func certificateEntry(node int, right string) string {
	return fmt.Sprintf("[[caller]]\nname = 'node-%d'\ncertificate = 'node-%[1]d'\n%s = true", node, right)
}

// A setup is a documented way to secure a cluster. A node of another cluster has its own secrets. The others know the
// cluster's policy where that is no secret, so they accept its nodes.
type setup struct {
	name      string
	outsiders []holder
	apply     func(s *site, i int, cfg *mpreg.Config, h holder) []mpreg.ServerOption
}

func withTokenFile(s *site, _ int, cfg *mpreg.Config, h holder) []mpreg.ServerOption {
	if h != nobody {
		cfg.TokenFile = s.write(string(h)+".token", string(h))
	}
	return nil
}

var setups = []setup{
	{"cluster ID", []holder{foreign, nobody}, func(_ *site, _ int, cfg *mpreg.Config, h holder) []mpreg.ServerOption {
		cfg.ClusterID = string(h)
		return nil
	}},
	{"WithToken", []holder{foreign, nobody}, func(_ *site, _ int, _ *mpreg.Config, h holder) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithToken(string(h))}
	}},
	{"token file", []holder{foreign, nobody}, withTokenFile},
	{"token file and TLS", []holder{foreign, nobody}, func(s *site, i int, cfg *mpreg.Config, h holder) []mpreg.ServerOption {
		s.useTLS(i, cfg, s.clientCA)
		return withTokenFile(s, i, cfg, h)
	}},
	{"access file", []holder{foreign, nobody, worker}, func(s *site, _ int, _ *mpreg.Config, h holder) []mpreg.ServerOption {
		nodes := member
		if h == foreign {
			nodes = foreign
		}
		options := s.accessFile(string(nodes)+".toml", tokenEntry(nodes, "node"), tokenEntry(worker, "offer"))
		return append(options, mpreg.WithToken(string(h)))
	}},
	{"authenticator", []holder{foreign, nobody, worker}, func(_ *site, _ int, _ *mpreg.Config, h holder) []mpreg.ServerOption {
		nodes := member
		if h == foreign {
			nodes = foreign
		}
		return []mpreg.ServerOption{mpreg.WithToken(string(h)), mpreg.WithAuthenticator(mpreg.AnyOf(
			mpreg.TokenHolder(mpreg.Identity{Node: true}, string(nodes)), mpreg.TokenHolder(mpreg.Identity{Worker: true}, string(worker))))}
	}},
	{"mutual TLS", []holder{foreign, nobody}, func(s *site, i int, cfg *mpreg.Config, h holder) []mpreg.ServerOption {
		s.useMutualTLS(i, cfg, h)
		return nil
	}},
	{"mutual TLS and access file", []holder{foreign, nobody, worker}, func(s *site, i int, cfg *mpreg.Config, h holder) []mpreg.ServerOption {
		s.useMutualTLS(i, cfg, h)
		if h == nobody {
			return nil
		}
		right := map[bool]string{true: "offer", false: "node"}[h == worker]
		return s.accessFile("access.toml", certificateEntry(0, "node"), certificateEntry(1, "node"), certificateEntry(2, right))
	}},
	{"WithTLS that requires certificates", []holder{foreign, nobody}, func(s *site, i int, cfg *mpreg.Config, h holder) []mpreg.ServerOption {
		files := mpreg.Config{Peers: cfg.Peers}
		s.useMutualTLS(i, &files, h)
		pair, err := tls.LoadX509KeyPair(files.TLSCert, files.TLSKey)
		testkit.Must(s.t, err)
		c := s.clientCA.Trusted()
		pem, err := os.ReadFile(s.otherCA.File)
		testkit.Must(s.t, err)
		c.RootCAs.AppendCertsFromPEM(pem)
		c.Certificates = []tls.Certificate{pair}
		switch h {
		case member:
			c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, s.clientCA.Trusted().RootCAs
		case foreign:
			c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, s.otherCA.Trusted().RootCAs
		default:
		}
		return []mpreg.ServerOption{mpreg.WithTLS(c)}
	}},
}

// TestOutsiders replaces node 2 with a node that has no right to join. That one lists no peers and has the name of its
// predecessor, so only its credentials tell it from a successor. In the control it has a member's.
func TestOutsiders(t *testing.T) {
	testkit.Slow(t)
	for _, setup := range setups {
		for _, address := range []string{"seed", "former"} {
			for _, h := range append([]holder{member}, setup.outsiders...) {
				inBubble(t, fmt.Sprintf("%s/%s address/%q", setup.name, address, h), func(t *testing.T) {
					testOutsider(t, setup, address == "seed", h)
				})
			}
		}
	}
}

func testOutsider(t *testing.T, setup setup, isSeed bool, outsider holder) {
	s, replaced := newSite(t), false
	c := newUnjoinedCluster(t, 3, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
		if replaced {
			cfg.Peers = nil
			return setup.apply(s, i, cfg, outsider)
		}
		cfg.Peers = []string{"ws://node-0"}
		if isSeed {
			cfg.Peers = append(cfg.Peers, "ws://node-2")
		}
		return setup.apply(s, i, cfg, member)
	})
	testkit.Pass(15 * time.Second)
	wantCluster(t, c, 0, 1, 2)
	if got := c.Node(0).Server().Status().Symptoms; len(got) > 0 {
		t.Errorf("a documented setup has the symptoms %+v, want none", got)
	}
	replaced = true
	c.Node(2).Kill()
	c.Node(2).Restart()
	testkit.Pass(time.Minute)
	if outsider == member {
		wantCluster(t, c, 0, 1, 2)
		return
	}
	wantCluster(t, c, 0, 1)
	wantOutside(t, c, 2)
}

const expelled holder = "expelled"

// revocations are the ways to take the credentials of node 2 away. Each returns the setup, and the action that revokes.
var revocations = map[string]func(s *site) (apply func(int, *mpreg.Config) []mpreg.ServerOption, revoke func()){
	"token file": func(s *site) (func(int, *mpreg.Config) []mpreg.ServerOption, func()) {
		files := []string{s.write("0", "member", "expelled"), s.write("1", "member", "expelled"), s.write("2", "expelled", "member")}
		return func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
				cfg.TokenFile = files[i]
				return nil
			}, func() {
				s.write("0", "member")
				s.write("1", "member")
			}
	},
	"token in access file":       accessRevocation(),
	"right in access file":       accessRevocation(tokenEntry(expelled, "offer")),
	"certificate in access file": certificateRevocation,
	"Expires": authenticatorRevocation(func() mpreg.Identity {
		return mpreg.Identity{Node: true, Expires: time.Now().Add(20 * time.Second)}
	}),
	"Recheck": authenticatorRevocation(func() mpreg.Identity { return mpreg.Identity{Node: true, Recheck: 20 * time.Second} }),
}

func tokenOfNode(i int) mpreg.ServerOption {
	return mpreg.WithToken(string([]holder{member, member, expelled}[i]))
}

func accessRevocation(remaining ...string) func(*site) (func(int, *mpreg.Config) []mpreg.ServerOption, func()) {
	return func(s *site) (func(int, *mpreg.Config) []mpreg.ServerOption, func()) {
		return func(i int, _ *mpreg.Config) []mpreg.ServerOption {
			return append(s.accessFile("access.toml", tokenEntry(member, "node"), tokenEntry(expelled, "node")), tokenOfNode(i))
		}, func() { s.write("access.toml", append(remaining, tokenEntry(member, "node"))...) }
	}
}

func certificateRevocation(s *site) (func(int, *mpreg.Config) []mpreg.ServerOption, func()) {
	return func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
		s.useMutualTLS(i, cfg, member)
		return s.accessFile("access.toml", certificateEntry(0, "node"), certificateEntry(1, "node"), certificateEntry(2, "node"))
	}, func() { s.write("access.toml", certificateEntry(0, "node"), certificateEntry(1, "node")) }
}

func authenticatorRevocation(identity func() mpreg.Identity) func(*site) (func(int, *mpreg.Config) []mpreg.ServerOption, func()) {
	return func(*site) (func(int, *mpreg.Config) []mpreg.ServerOption, func()) {
		var revoked atomic.Bool
		authenticate := func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			if holder(c.Token) == member || holder(c.Token) == expelled && !revoked.Load() {
				return identity(), nil
			}
			return mpreg.Identity{}, errors.New("invalid token")
		}
		return func(i int, _ *mpreg.Config) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithAuthenticator(authenticate), tokenOfNode(i)}
		}, func() { revoked.Store(true) }
	}
}

// TestRevocations expels node 2, whether or not the others can dial it, and whether or not it is their seed.
func TestRevocations(t *testing.T) {
	testkit.Slow(t)
	for name, revocation := range revocations {
		for _, kind := range []string{"seed", "reachable", "unreachable"} {
			inBubble(t, name+"/"+kind, func(t *testing.T) {
				apply, revoke := revocation(newSite(t))
				c := newUnjoinedCluster(t, 3, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
					cfg.Peers, cfg.Unreachable = []string{"ws://node-0", "ws://node-1"}, i == 2 && kind == "unreachable"
					if kind == "seed" {
						cfg.Peers = append(cfg.Peers, "ws://node-2")
					}
					return apply(i, cfg)
				})
				testkit.Pass(15 * time.Second)
				wantCluster(t, c, 0, 1, 2)
				stop := keepCallingNeighbors(t, c.Nodes()[:2], time.Second)
				revoke()
				testkit.Pass(75 * time.Second) // a recheck and DrainTimeout
				stop()
				wantCluster(t, c, 0, 1)
				wantOutside(t, c, 2)
			})
		}
	}
}

// A revoked seed must not return through a node behind NAT that restarts, and so has yet to accept any node.
func TestRevokedSeedOfUnreachableNode(t *testing.T) {
	for _, name := range []string{"token in access file", "certificate in access file", "Recheck"} {
		inBubble(t, name, func(t *testing.T) {
			apply, revoke := revocations[name](newSite(t))
			var configs [3]mpreg.Config
			var options [3][]mpreg.ServerOption
			c := newUnjoinedCluster(t, 3, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
				if options[i] == nil { // only once, because that writes the files
					configs[i] = mpreg.Config{Name: fmt.Sprint("node-", i), Peers: urls(2), Unreachable: i == 0}
					options[i] = apply(i, &configs[i])
				}
				*cfg = configs[i]
				return options[i]
			})
			c.WaitConverged()
			c.Node(0).Kill()
			revoke()
			testkit.Pass(2 * time.Second)
			c.Node(0).Restart()
			testkit.Pass(5 * time.Second)
			wantOutside(t, c, 2)
		})
	}
}

// TestTokenStaysWithinTLS has a node join that holds the token but no certificate. If it were dialed, it would also get
// every later token.
func TestTokenStaysWithinTLS(t *testing.T) {
	inBubble(t, "token file", func(t *testing.T) {
		s := newSite(t)
		spy := func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			if c.Token == "new" {
				t.Error("the holder of the old token has learned the new one")
			}
			return mpreg.Identity{Node: true}, nil
		}
		c := newUnjoinedCluster(t, 3, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
			cfg.Peers = urls(0)
			s.useTLS(i, cfg, s.clientCA)
			if i == 2 {
				cfg.TLSCert, cfg.TLSKey = "", ""
				return []mpreg.ServerOption{mpreg.WithToken("old"), mpreg.WithAuthenticator(spy)}
			}
			cfg.TokenFile = s.write("token", "old")
			return nil
		})
		testkit.Pass(5 * time.Second)
		wantCluster(t, c, 0, 1, 2)
		s.write("token", "new")
		testkit.Pass(2 * time.Minute)
		wantCluster(t, c, 0, 1)
		wantOutside(t, c, 2)
	})
}

// In these setups, node 1 cannot check its seed, node 0. It must neither admit that node nor seem ready.
func TestOneSidedSetups(t *testing.T) {
	nodeByProxy := func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if c.Headers.Get("Sec-Websocket-Key") == "" { // only a handshake has it, like the headers of a proxy
			return mpreg.Identity{}, errors.New("the proxy has not identified the caller")
		}
		return mpreg.Identity{Node: true}, nil
	}
	for name, apply := range map[string]func(directory, int, *mpreg.Config) []mpreg.ServerOption{
		"an authenticator reads headers": func(directory, int, *mpreg.Config) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithToken("any"), mpreg.WithAuthenticator(nodeByProxy)}
		},
		"a node behind NAT knows only its own token": func(d directory, i int, cfg *mpreg.Config) []mpreg.ServerOption {
			cfg.TokenFile, cfg.Unreachable = d.write("hub", "hub", "edge"), i == 1
			if i == 1 {
				cfg.TokenFile = d.write("edge", "edge")
			}
			return nil
		},
		"the seed of a node behind NAT is open": func(d directory, i int, cfg *mpreg.Config) []mpreg.ServerOption {
			if i == 1 {
				cfg.TokenFile, cfg.Unreachable = d.write("token", "member"), true
			}
			return nil
		},
		"only the seed checks tokens": func(_ directory, i int, _ *mpreg.Config) []mpreg.ServerOption {
			if i == 0 {
				return []mpreg.ServerOption{mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Node: true}, "spoke"))}
			}
			return []mpreg.ServerOption{mpreg.WithToken("spoke")}
		},
		"a gateway checks only its clients": func(_ directory, i int, _ *mpreg.Config) []mpreg.ServerOption {
			if i == 0 {
				return nil
			}
			return []mpreg.ServerOption{mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "user"}, "user"))}
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			d := newDirectory(t)
			c := newUnjoinedCluster(t, 2, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
				cfg.Peers = []string{"ws://node-0"}
				return apply(d, i, cfg)
			})
			testkit.Pass(time.Minute)
			wantOutside(t, c, 1)
			if c.Node(1).Server().Status().Ready {
				t.Error("the node is ready, although it rejects its only seed")
			}
		})
	}
}

// TestAddAuthentication follows the guide: the nodes restart one by one with a token file that also accepts nodes without
// a token, and then that line is removed. The first is behind NAT, and the last never gets the token.
func TestAddAuthentication(t *testing.T) {
	inBubble(t, "token file", func(t *testing.T) {
		d := newDirectory(t)
		file, secured := d.write("token", "member", "anonymous"), 0
		c := newUnjoinedCluster(t, 4, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
			cfg.Unreachable = i == 0
			if i < secured {
				cfg.TokenFile = file
			}
			return nil
		})
		c.WaitConverged()
		for i := range 3 {
			others := []*mpregtest.Node{c.Node((i + 1) % 4), c.Node((i + 2) % 4), c.Node((i + 3) % 4)}
			stop := keepCallingNeighbors(t, others, 100*time.Millisecond)
			secured++
			testkit.Must(t, c.Node(i).Stop())
			c.Node(i).Restart()
			c.WaitConverged()
			stop()
			wantCluster(t, c, i, (i+1)%4, (i+2)%4, (i+3)%4)
		}
		stop := keepCallingNeighbors(t, c.Nodes()[:3], 100*time.Millisecond)
		d.write("token", "member")
		testkit.Pass(75 * time.Second)
		stop()
		wantCluster(t, c, 0, 1, 2)
		wantOutside(t, c, 3)
	})
}

func TestStrictNodeRejectsAnonymousSeed(t *testing.T) {
	for _, strict := range []bool{false, true} {
		inBubble(t, fmt.Sprint(strict), func(t *testing.T) {
			c := newUnjoinedCluster(t, 2, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
				if i == 0 {
					return nil
				}
				cfg.StrictSecurity = strict
				return []mpreg.ServerOption{mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Node: true}, "anonymous"))}
			})
			testkit.Pass(15 * time.Second)
			if strict {
				wantOutside(t, c, 1)
			} else {
				wantCluster(t, c, 0, 1)
			}
		})
	}
}

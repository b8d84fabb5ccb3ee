package nodecalltest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// Each entry makes one call of charge that starts at the service of node i, and returns the sender that charge has seen.
// test/integrations/grpctest has the entries through gRPC.
var entries = []struct {
	name string
	call func(s *shop, i int) (string, error)
}{
	{"Server.Client", func(s *shop, i int) (string, error) { return s.call(s.own(i), "charge", "") }},
	{"OnNode", func(s *shop, i int) (string, error) {
		return s.call(s.own(i).With(mpreg.OnNode(host(billing))), "charge", "")
	}},
	{"hedged", func(s *shop, i int) (string, error) {
		return s.call(s.own(i).With(mpreg.Hedge(time.Second)), "charge.safe", "")
	}},
	{"CallAll", func(s *shop, i int) (string, error) {
		for reply, err := range mpreg.CallAll[string](s.t.Context(), s.own(i), "charge", "") {
			return reply.Value, err
		}
		return "", errors.New("no reply")
	}},
	{"stream", func(s *shop, i int) (string, error) {
		for sender, err := range mpreg.Stream[string](s.t.Context(), s.own(i), "charge.stream") {
			return sender, err
		}
		return "", errors.New("no item")
	}},
	{"upload", func(s *shop, i int) (string, error) { return s.call(s.own(i), "charge.upload", one("a")) }},
	{"nested in a call of the other service", func(s *shop, i int) (string, error) {
		return s.call(s.own(storefront+reports-i).With(mpreg.At(s.services[i])), "checkout")
	}},
	{"fan-out", func(s *shop, i int) (string, error) {
		r := mpreg.NewRequest()
		return s.do(i, r, r.Add("charge", r.Add("cart").At(s.services[i]).Each()))
	}},
	{"chain behind a permitted call", func(s *shop, i int) (string, error) {
		r := mpreg.NewRequest()
		return s.do(i, r, r.Add("charge", r.Add("quote")))
	}},
	{"leased argument", func(s *shop, i int) (string, error) {
		r := mpreg.NewRequest()
		return s.do(i, r, r.Add("charge", r.Add("large")))
	}},
	{"Go client of the node", func(s *shop, i int) (string, error) { return s.call(s.client(i, "ops"), "charge", "") }},
	{"JSON client of the node", func(s *shop, i int) (string, error) { return chargeOn(s.socket(i, "ops"), "") }},
	{"HTTP client of the node", func(s *shop, i int) (string, error) { return s.post(i, "/call/charge", `[""]`) }},
	{"ClientFor on the node", func(s *shop, i int) (string, error) { return s.post(i, "/buy", "") }},
	{"worker of the node", func(s *shop, i int) (string, error) { return s.chargeInWorker(i, s.services[i]) }},
	{"as a client of admin", func(s *shop, i int) (string, error) { return s.call(s.client(admin, s.services[i]), "charge", "") }},
	{"as a client of billing", func(s *shop, i int) (string, error) { return s.call(s.client(billing, s.services[i]), "charge", "") }},
	{"as a worker of admin", func(s *shop, i int) (string, error) { return s.chargeInWorker(admin, s.services[i]) }},
	{"as a worker of billing", func(s *shop, i int) (string, error) { return s.chargeInWorker(billing, s.services[i]) }},
}

// do sends a node's own request, and returns the result of last, without the brackets of a list.
func (s *shop) do(node int, r *mpreg.Request, last *mpreg.Command) (string, error) {
	response, err := s.own(node).Do(s.t.Context(), r)
	if err != nil {
		return "", err
	}
	result, err := mpreg.Get[any](response, last)
	return strings.Trim(fmt.Sprint(result), "[]"), err
}

func (s *shop) post(node int, path, body string) (sender string, err error) {
	client := http.Client{Transport: &http.Transport{DialContext: s.Dial, TLSClientConfig: s.tlsOf("ops"), DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "https://"+host(node)+path, strings.NewReader(body))
	testkit.Must(s.t, err)
	response, err := client.Do(request)
	testkit.Must(s.t, err)
	defer response.Body.Close()
	if response.StatusCode == http.StatusForbidden {
		return "", mpreg.Errorf(mpreg.PermissionDenied, "status 403")
	}
	err = json.NewDecoder(response.Body).Decode(&sender)
	return sender, err
}

// socket opens a connection of the JSON protocol to a node, with the certificate of holder.
func (s *shop) socket(node int, holder string) *testkit.Socket {
	return testkit.Dial(s.t, s.Node(node).URL(), websocket.Dialer{NetDialContext: s.Dial, TLSClientConfig: s.tlsOf(holder)})
}

// chargeOn calls charge over socket, on behalf of a worker's call unless parent is empty.
func chargeOn(socket *testkit.Socket, parent string) (sender string, err error) {
	socket.Send(fmt.Sprintf(`{"role":"rpc","u":"1","on_behalf_of":%q,"cmds":[{"name":"c","fun":"charge","args":[""]}]}`, parent))
	got := socket.Receive()
	if got.Error != nil {
		return "", mpreg.Errorf(mpreg.Code(got.Error.Code), "%s", got.Text)
	}
	err = json.Unmarshal(got.R["c"], &sender)
	return sender, err
}

// chargeInWorker connects a worker with the certificate of holder to a node. ops calls it, and it calls charge for ops.
func (s *shop) chargeInWorker(node int, holder string) (string, error) {
	worker := testkit.Worker{Socket: s.socket(node, holder)}
	defer worker.Close()
	worker.Register(`{"fun":"hook"}`)
	ops := s.client(node, "ops").With(mpreg.OnNode(host(node)))
	outer := testkit.Later(func() (string, error) { return s.call(ops, "hook") })
	call := worker.NextCall()
	sender, err := chargeOn(worker.Socket, call.U)
	worker.Respond(call, `""`)
	testkit.Must(s.t, (<-outer).Err)
	return sender, err
}

// A network decides how the calls of storefront and reports reach billing.
type network struct {
	name  string
	setup mpregtest.Option
	shows string // a part of the audit record of a call by reports, which proves that it came this way
}

var networks = []network{
	{"callers dial", unreachable(storefront, reports), "peer=node-1:49"},
	{"billing dials", unreachable(billing), "peer=node-1:443"},
	{"admin relays", unreachable(storefront, reports, billing), "nodes=reports > admin\n"},
}

// eachNetwork runs test on each network, with a shop in which billing has the given access file.
func eachNetwork(t *testing.T, file string, test func(*shop, network)) {
	t.Helper()
	for _, n := range networks {
		t.Run(n.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(newShop(t, fourServices, file, n.setup), n) })
		})
	}
}

// eachEntry checks that storefront can charge in every way and that nothing logs it. It passes each way for reports to test.
func (s *shop) eachEntry(test func(what string, call func() (string, error))) {
	s.t.Helper()
	for _, entry := range entries {
		s.wantCharge("storefront, "+entry.name, func() (string, error) { return entry.call(s, storefront) }, "storefront")
		s.wantRecords("storefront, " + entry.name)
		test("reports, "+entry.name, func() (string, error) { return entry.call(s, reports) })
	}
}

func TestMatrixWithoutRule(t *testing.T) {
	eachNetwork(t, unrestricted, func(s *shop, _ network) {
		s.eachEntry(func(what string, call func() (string, error)) {
			s.wantCharge(what, call, "reports")
			s.wantRecords(what)
		})
	})
}

func TestMatrixOnTrial(t *testing.T) {
	eachNetwork(t, onTrial, func(s *shop, _ network) {
		s.eachEntry(func(what string, call func() (string, error)) {
			s.wantCharge(what, call, "reports")
			s.wantRecords(what, "audit: call would be refused", "sender=reports", "nodes=reports")
		})
	})
}

func TestMatrixEnforced(t *testing.T) {
	eachNetwork(t, enforced, func(s *shop, n network) {
		s.wantRejection("reports", s.chargeFrom(reports), mpreg.PermissionDenied)
		s.wantRecords("reports", n.shows)
		s.eachEntry(func(what string, call func() (string, error)) {
			s.wantRejection(what, call, mpreg.PermissionDenied)
			s.wantRecords(what, "audit: call refused", "sender=reports", "nodes=reports")
		})
		s.wantCharge("billing itself", s.chargeFrom(billing), "")
	})
}

func TestLimitedNodeKeepsItsFunctionsAndBuiltins(t *testing.T) {
	eachNetwork(t, enforced, func(s *shop, _ network) {
		client := s.own(reports).With(mpreg.OnNode(host(billing)))
		for _, function := range []string{"quote", "mpreg.status", "list_peers"} {
			if _, err := client.Call(s.t.Context(), function); err != nil {
				s.t.Errorf("reports calls %s: got %v, want success", function, err)
			}
		}
		_, err := client.Call(s.t.Context(), "mpreg.requests")
		testkit.WantError(s.t, "reports calls mpreg.requests", err, mpreg.PermissionDenied, mpreg.ExecutedNo)
		s.wantCharge("nested in a function of billing that reports may call", func() (string, error) {
			s.reload(accessFile("", "reports", "node_call = ['checkout']"))
			return s.call(client, "checkout")
		}, "")
	})
}

package conformance_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/mpregtest"
	"github.com/mpreg/mpreg/test/servicetest"
)

// services has the methods that the scenarios call.
type services struct {
	servicetest.Parcels
	servicetest.Rates
	servicetest.Editor
}

func (services) Get(_ context.Context, id int) (servicetest.Parcel, error) {
	return servicetest.Parcel{Entity: servicetest.Entity{ID: id}, Secret: "ab"}, nil
}

func (services) List(context.Context) ([]servicetest.Parcel, error) {
	return []servicetest.Parcel{{Entity: servicetest.Entity{ID: 1}, Secret: "ab"}, {Entity: servicetest.Entity{ID: 2}, Secret: "c"}}, nil
}

func (services) Quote(_ context.Context, p servicetest.Parcel) (*servicetest.Quote, error) {
	return &servicetest.Quote{Cents: 100*p.ID + len(p.Secret)}, nil
}

func (services) Sum(_ context.Context, quotes []*servicetest.Quote) (int, error) {
	return 1000*quotes[0].Cents + quotes[1].Cents, nil
}

func (services) Offer(context.Context, int) (servicetest.Quote, error) {
	return servicetest.Quote{Cents: 2500}, nil
}

func (services) Next(_ context.Context, s servicetest.Stage) (servicetest.Stage, error) {
	return s + 1, nil
}

func (services) Transfer(_ context.Context, from, to *servicetest.Wallet, cents int) error {
	from.Cents -= cents
	to.Cents += cents
	return nil
}

// provideServices gives the cell a cluster with generated functions. grant applies to those that generatedGraph needs.
func (c *cell) provideServices(grant ...mpreg.FuncOption) {
	c.ownCluster(mpreg.Config{})
	server := c.executingNode().Server
	testkit.Must(c, errors.Join(
		servicetest.ParcelsRegistrar{ListOptions: grant}.Register(server, services{}),
		servicetest.RatesRegistrar{QuoteOptions: grant}.Register(server, services{}), servicetest.RegisterEditor(server, services{})))
	testkit.Must(c, servicetest.EditorCopy.Check(c.ctx, c.entry.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))))
}

func generatedCall(c *cell) {
	c.provideServices()
	cents := func(n int) map[string]int { return map[string]int{"cents": n} }
	c.wantResult(c.do(call("rates.Offer", 0)), cents(2500))
	c.wantResult(c.do(call("rates.Next", "packed")), "shipped")
	c.wantResult(c.do(call("editor.Transfer", cents(5), cents(0), 2)), map[string]any{"from": cents(3), "to": cents(2)})
	c.wantResult(c.do(graph(step("moved", "editor.Transfer", cents(5), cents(0), 2), step("left", "identity", ref{"moved", "from", "cents"}))), 3)

	// A generated client gets the same changes in its arguments.
	from, to := &servicetest.Wallet{Cents: 5}, new(servicetest.Wallet)
	testkit.Must(c, servicetest.EditorClient{}.Transfer(mpreg.NewContext(c.ctx, c.goClient()), from, to, 2))
	c.wantJSON([]any{from, to}, []any{cents(3), cents(2)})
}

func hiddenFields(c *cell) {
	c.provideServices()
	// This program has the generated code, and any client may join a cluster that has no authenticator.
	isInside := c.caller.name == "in-process" || c.profile != secured && slices.Contains([]string{"go-json", "go-cbor"}, c.caller.name)
	if got := c.do(call("parcels.Get", 1)); isInside {
		c.wantResult(got, map[string]any{"id": 1, "grams": 0, "Secret": "ab", "stage": "packed"})
	} else {
		c.wantError(got, mpreg.PermissionDenied, no)
		c.wantError(c.do(call("rates.Weigh", map[string]any{"Secret": "abc"})), mpreg.PermissionDenied, no)
		c.wantError(c.do(graph(step("parcel", "parcels.Get", 1), step("secret", "identity", ref{"parcel", "Secret"}))), mpreg.PermissionDenied, no)
	}

	// The access file has the exact name of this function.
	if got := c.do(call("rates.Quote", map[string]any{"id": 1, "Secret": "abc"})); isInside || c.profile == secured {
		c.wantResult(got, map[string]int{"cents": 103})
	} else {
		c.wantError(got, mpreg.PermissionDenied, no)
	}
}

func generatedGraph(c *cell) {
	c.provideServices(mpreg.GrantHiddenFields("*"))
	c.wantResult(c.do(graph(
		step("parcels", "parcels.List"),
		forEach(step("quotes", "rates.Quote", ref{"parcels"}), "/args/0"),
		step("sum", "rates.Sum", ref{"quotes"}),
	)), 102_201)
	c.wantError(c.do(call("rates.Sum", []any{map[string]int{"price": 1}})), mpreg.InvalidArgument, no)
}

// TestClientCannotClaimTrust sends what a node would, which no caller of the matrix can do.
func TestClientCannotClaimTrust(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes, user = "node-0123456789abcdefghijklmnopqrstuv", "user-0123456789abcdefghijklmnopqrstuv"
		c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithToken(nodes), mpreg.WithAuthenticator(mpreg.AnyOf(
				mpreg.TokenHolder(mpreg.Identity{Node: true}, nodes), mpreg.TokenHolder(mpreg.Identity{Name: "ada"}, user)))}
		}))
		testkit.Must(t, servicetest.RegisterParcels(c.Node(0).Server(), services{}))
		c.WaitConverged()
		get := wire.Command{Name: "a", Function: "parcels.Get", Args: []codec.Value{codec.Raw(codec.JSON{}, []byte("1"))}, Method: "!id;result;", Trusted: true}
		second := get
		second.Name = "b"
		for _, entry := range c.Nodes() {
			for _, commands := range [][]wire.Command{{get}, {get, second}} {
				for token, served := range map[string]bool{nodes: true, user: false} {
					e := sendFrames(t, c, entry, token, commands).Error
					if served && e != nil || !served && (e == nil || mpreg.Code(e.Code) != mpreg.PermissionDenied) {
						t.Errorf("%s, %d commands: got %v, want to be served: %v", entry.Name(), len(commands), e, served)
					}
				}
			}
		}
	})
}

// sendFrames sends a request as a client of the binary protocol.
func sendFrames(t *testing.T, c *mpregtest.Cluster, entry *mpregtest.Node, token string, commands []wire.Command) *wire.Response {
	dialer := websocket.Dialer{NetDialContext: c.Dial, Subprotocols: []string{wire.Subprotocol}}
	ws, upgraded, err := dialer.DialContext(t.Context(), entry.URL(), http.Header{"Authorization": {"Bearer " + token}})
	testkit.Must(t, err)
	_ = upgraded.Body.Close()
	defer ws.Close()
	exchange := func(encode func(*wire.Frame) error, kinds ...wire.FrameKind) (wire.FrameHeader, []byte) {
		var f wire.Frame
		testkit.Must(t, encode(&f))
		frame := bytes.Join(f.Parts(nil), nil)
		testkit.Must(t, ws.WriteMessage(websocket.BinaryMessage, append(binary.AppendUvarint(nil, uint64(len(frame))), frame...)))
		for {
			_, message, err := ws.ReadMessage()
			testkit.Must(t, err)
			for len(message) > 0 {
				size, start := binary.Uvarint(message)
				header, body, err := wire.DecodeFrameHeader(message[start : start+int(size)])
				testkit.Must(t, err)
				if message = message[start+int(size):]; slices.Contains(kinds, header.Kind) {
					return header, body
				}
			}
		}
	}
	exchange(func(f *wire.Frame) error { return f.Hello(&wire.Hello{Versions: wire.Versions}) }, wire.KindHello)
	header, body := exchange(func(f *wire.Frame) error { return f.Request(1, &wire.Request{Commands: commands}) }, wire.KindResult, wire.KindError)
	response, err := wire.DecodeFrameResponse(header, body, nil)
	testkit.Must(t, err)
	return response
}

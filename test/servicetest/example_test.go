package servicetest

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// This file has the code of docs/guides/services.md, and that of docs/guides/call-graphs.md for generated interfaces.

func withClient(server *mpreg.Server, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		client, err := server.ClientFor(r)
		if err != nil {
			http.Error(w, err.Error(), mpreg.HTTPStatus(err))
			return
		}
		next.ServeHTTP(w, r.WithContext(mpreg.NewContext(r.Context(), client)))
	})
}

type requestIDKey struct{}

func sendRequestID(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		if id, ok := ctx.Value(requestIDKey{}).(string); ok {
			if inv.Headers == nil {
				inv.Headers = make(map[string]string)
			}
			inv.Headers["request-id"] = id
		}
		return next(ctx, inv)
	}
}

func receiveRequestID(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		if id, ok := inv.Headers["request-id"]; ok {
			ctx = context.WithValue(ctx, requestIDKey{}, id)
		}
		return next(ctx, inv)
	}
}

// billingFunc adapts a function to [Billing].
type billingFunc func(context.Context) string

func (f billingFunc) Charge(ctx context.Context, _ string, _ Money) (Receipt, error) {
	return Receipt{f(ctx)}, nil
}

var billing = billingFunc(func(ctx context.Context) string {
	return fmt.Sprint(ctx.Value(requestIDKey{}), mpreg.InfoFromContext(ctx).Locs)
})

type Shop struct{ Billing }

func NewShop(b Billing) Shop { return Shop{b} }

func newServer(t *testing.T) *mpreg.Server {
	var cfg mpreg.Config
	server, err := mpreg.NewServer(cfg, mpreg.Intercept(sendRequestID), mpreg.WithInterceptors(receiveRequestID))
	testkit.Must(t, err)
	nodetest.Run(t, server)
	return server
}

func wantReceipt(ctx context.Context, t *testing.T, b Billing, want string) {
	t.Helper()
	if got, err := b.Charge(ctx, "ada", 1); got.Text != want || err != nil {
		t.Errorf("got %q, %v, want %q", got.Text, err, want)
	}
}

func TestGuideRegisterAndCall(t *testing.T) {
	server := newServer(t)
	ctx := context.WithValue(t.Context(), requestIDKey{}, "r1")

	err := RegisterBilling(server, billing)      // in the provider
	shop := NewShop(BillingClient{})             // in a caller, where the real service or a mock was
	ctx = mpreg.NewContext(ctx, server.Client()) // where the caller's work begins

	testkit.Must(t, err)
	wantReceipt(ctx, t, shop, "r1[]")
	connected := nodetest.Connect(t, server.URL(), mpreg.Intercept(sendRequestID))
	wantReceipt(mpreg.NewContext(ctx, connected), t, shop, "r1[]")
}

func TestGuideOptionsAndMiddleware(t *testing.T) {
	server := newServer(t)
	err := BillingRegistrar{
		Options:       []mpreg.FuncOption{mpreg.MaxConcurrent(64)}, // for each method
		ChargeOptions: []mpreg.FuncOption{mpreg.Idempotent()},
	}.Register(server, billing, "region=eu")
	testkit.Must(t, err)
	if !server.Describe(string(BillingCharge))[0].Idempotent {
		t.Error("the method's own option was not applied")
	}
	eu := BillingClient{mpreg.At("region=eu"), mpreg.Timeout(5 * time.Second)}
	handler := withClient(server, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		wantReceipt(context.WithValue(r.Context(), requestIDKey{}, "r2"), t, eu, "r2[region=eu]")
	}))
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/", nil))
	if w.Code != http.StatusOK {
		t.Errorf("got status %d: %s", w.Code, w.Body)
	}
}

func sumOfQuotes(ctx context.Context, client *mpreg.Client) (int, error) {
	r := mpreg.NewRequest()
	parcels := ParcelsList.Add(r)               // returns a []Parcel
	quotes := RatesQuote.Add(r, parcels.Each()) // takes a Parcel, and returns a *Quote
	sum := RatesSum.Add(r, quotes)              // takes a []*Quote, and returns an int
	resp, err := client.Do(ctx, r)
	if err != nil {
		return 0, err
	}
	return mpreg.Get[int](resp, sum)
}

func joinedMember(ctx context.Context, client *mpreg.Client) (*Member, error) {
	r := mpreg.NewRequest()
	joined := LibraryJoin.Add(r, &Member{Name: "ada"})
	LibraryMember.Add(r, joined.Field("id"))
	resp, err := client.Do(ctx, r.Return(joined))
	if err != nil {
		return nil, err
	}
	return mpreg.Get[*Member](resp, joined)
}

func TestExamplesOfGeneratedInterfaces(t *testing.T) {
	cluster := mpregtest.NewCluster(t, 1, mpregtest.Setup(registerDepot))
	server := cluster.Node(0).Server()
	testkit.Must(t, RegisterLibrary(server, library{}))
	sum, err := sumOfQuotes(t.Context(), server.Client())
	wantEqual(t, "the sum", []any{sum, err}, []any{3322, nil})
	member, err := joinedMember(t.Context(), server.Client())
	testkit.Must(t, err)
	wantEqual(t, "the member", []any{member.ID, member.Name}, []any{7, "ada"})

	parcels := ParcelsClient{exact.Via(server.Client())}
	_, err = parcels.Get(context.Background(), -1)
	wantEqual(t, "the error is bare", err == errLost, true)
}

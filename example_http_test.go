package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/mpreg/mpreg"
)

// A handler calls the function that its user names. The user may call only some.
func ExampleServer_ClientFor() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	server, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithMount("wss://api.example.com/mpreg"),
		mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "shop"}, "secret")),
		mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
			if strings.HasPrefix(inv.Function, "account.") {
				return errors.New("denied")
			}
			return nil
		}))
	if err != nil {
		panic(err)
	}
	caller := func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Name }
	server.MustRegister("order.list", caller)
	server.MustRegister("account.transfer", caller)

	server.Handle("POST /actions/{name}", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		client, err := server.ClientFor(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		result, err := client.Call(r.Context(), r.PathValue("name"))
		if errors.Is(err, mpreg.PermissionDenied) {
			http.Error(w, "denied", http.StatusForbidden)
			return
		}
		fmt.Fprintln(w, result, err)
	}))

	go server.Serve(ctx)
	if err := server.Ready(ctx); err != nil {
		panic(err)
	}
	for _, name := range []string{"order.list", "account.transfer"} {
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/actions/"+name, http.NoBody)
		r.Header.Set("Authorization", "Bearer secret")
		w := httptest.NewRecorder()
		server.HTTP().ServeHTTP(w, r)
		fmt.Print(name, ": ", w.Code, " ", w.Body)
	}
	// Output:
	// order.list: 200 "shop" <nil>
	// account.transfer: 403 denied
}

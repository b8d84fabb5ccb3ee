package clustertest_test

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestRelayedResultSurvivesHandoff stops a call while its result is in the read buffer of a link, and has other
// responses arrive over that link meanwhile.
func TestRelayedResultSurvivesHandoff(t *testing.T) {
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		for _, then := range []string{"return", "Goexit"} {
			t.Run(c.Name()+"/"+then, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					resume := make(chan struct{})
					client := observedRelay(t, c, func(_ context.Context, e mpreg.Event) {
						if e.Kind == mpreg.CommandFinished && e.Function == "held" {
							if <-resume; then == "Goexit" {
								runtime.Goexit()
							}
						}
					})
					others := func() {
						for n := range 50 {
							want := strings.Repeat("x", n)
							if got, err := mpreg.Call[string](t.Context(), client, "other", want); got != want || err != nil {
								t.Errorf("got %q, %v; want %q", got, err, want)
							}
						}
					}
					others() // the node runs an observer on a read goroutine only if it is known to be fast
					held := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), client, "held", "original") })
					synctest.Wait()
					others()
					close(resume)
					got := testkit.Within(t, "the held call", held)
					if then == "Goexit" && got.Err == nil || then == "return" && (got.Err != nil || got.Value != "original") {
						t.Errorf("got %+v", got)
					}
				})
			})
		}
	}
}

// observedRelay returns a client of an observed node whose peer provides the identity functions "held" and "other".
func observedRelay(t *testing.T, c codec.Codec, observer mpreg.Observer) *mpreg.Client {
	network := testkit.NewNetwork("front", "back")
	dialer := mpreg.WithDialer(network.Dial)
	back := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithListener(network["back"]), dialer)
	for _, name := range []string{"held", "other"} {
		testkit.Must(t, back.Register(name, func(s string) string { return s }))
	}
	nodetest.Run(t, back)
	front := nodetest.Serve(t, mpreg.Config{Peers: []string{back.URL()}},
		mpreg.WithListener(network["front"]), dialer, mpreg.WithObserver(observer))
	nodetest.Acquainted(t, front, back)
	return nodetest.Connect(t, front.URL(), dialer, mpreg.WithCodec(c))
}

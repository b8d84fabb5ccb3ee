package mpreg_test

import (
	"bufio"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestLameDuckClosesHTTPConnections also covers a call that began before the shutdown.
func TestLameDuckClosesHTTPConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("a")
		s := nodeOn(t, network, "a", mpreg.Config{LameDuck: time.Minute})
		release := make(chan struct{})
		testkit.Must(t, s.Register("wait", func() { <-release }))
		s.HandlePublic("/page", http.NotFoundHandler())
		stop := nodetest.Run(t, s)
		web := http.Client{Transport: &http.Transport{DialContext: network.Dial}}
		closes := func(path string) (bool, error) {
			r, err := web.Post("http://a:1"+path, "", http.NoBody)
			if err != nil {
				return false, err
			}
			return r.Close, r.Body.Close()
		}
		early := testkit.Later(func() (bool, error) { return closes("/call/wait") })
		synctest.Wait()
		stopped := testkit.Later(func() (any, error) { return nil, stop() })
		synctest.Wait()
		close(release)
		if o := <-early; o.Err != nil || !o.Value {
			t.Errorf("running call: connection closed: %v, error: %v", o.Value, o.Err)
		}
		for _, path := range []string{"/call/wait", "/page"} {
			if closed, err := closes(path); err != nil || !closed {
				t.Errorf("%s: connection closed: %v, error: %v", path, closed, err)
			}
		}
		testkit.Must(t, (<-stopped).Err)
	})
}

// TestStopRespondsOnAcceptedConnection checks that a request that is in transit when the listener
// closes is rejected, so that its caller knows that it did not run.
func TestStopRespondsOnAcceptedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("a")
		stop := nodetest.Run(t, nodeOn(t, network, "a", mpreg.Config{}))
		conn, err := network.Dial(t.Context(), "tcp", "a:1")
		testkit.Must(t, err)
		defer func() { _ = conn.Close() }()
		stopped := testkit.Later(func() (any, error) { return nil, stop() })
		synctest.Wait()
		_, err = io.WriteString(conn, "POST /call/echos HTTP/1.1\r\nHost: a:1\r\n\r\n")
		testkit.Must(t, err)
		r, err := http.ReadResponse(bufio.NewReader(conn), nil)
		testkit.Must(t, err)
		wantStatus(t, http.StatusServiceUnavailable, r)
		testkit.Must(t, r.Body.Close())
		testkit.Must(t, (<-stopped).Err)
	})
}

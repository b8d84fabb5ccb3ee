package doctest_test

import (
	"bufio"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// This file has the code of docs/guides/web-services.md, and checks what the page says about it.

var logger = testkit.Quiet

func bookHandler(server *mpreg.Server) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		client, err := server.ClientFor(r)
		if err != nil {
			respondWithError(w, r, err)
			return
		}
		client = client.With(mpreg.Timeout(5 * time.Second))
		seat, err := mpreg.Call[int](r.Context(), client, "book", r.FormValue("show"))
		if err != nil {
			respondWithError(w, r, err)
			return
		}
		_ = json.NewEncoder(w).Encode(seat)
	}
}

func respondWithError(w http.ResponseWriter, r *http.Request, err error) {
	logger.InfoContext(r.Context(), "request failed", "err", err)
	status := mpreg.HTTPStatus(err)
	http.Error(w, http.StatusText(status), status)
}

func sessionAsToken(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hasToken := strings.HasPrefix(r.Header.Get("Authorization"), "Bearer ")
		if cookie, err := r.Cookie("session"); err == nil && !hasToken {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", "Bearer "+cookie.Value)
		}
		next.ServeHTTP(w, r)
	})
}

func feedHandler(stopping context.Context, server *mpreg.Server) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		w.Header().Set("X-Accel-Buffering", "no") // nginx buffers responses by default
		client, err := server.ClientFor(r)
		if status := mpreg.HTTPStatus(err); status >= 500 || status == http.StatusTooManyRequests {
			logger.InfoContext(r.Context(), "feed unavailable", "err", err)
			return // an empty feed makes the browser reconnect
		}
		if err != nil {
			respondWithError(w, r, err)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		unwatch := context.AfterFunc(stopping, cancel)
		defer unwatch()

		response := http.NewResponseController(w)
		_ = response.Flush() // the first event may take a long time
		for seats, err := range mpreg.Stream[int](ctx, client, "seats.watch") {
			if err != nil {
				logger.InfoContext(ctx, "feed ended", "err", err)
				return
			}
			_ = response.SetWriteDeadline(time.Now().Add(5 * time.Second)) // the browser may have stopped reading
			_, _ = fmt.Fprintf(w, "data: %d\n\n", seats)
			_ = response.Flush() // a failed write cancels ctx
			_ = response.SetWriteDeadline(time.Time{})
		}
	}
}

func TestBookDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2)
		cluster.Node(1).Server().MustRegister("book", func(string) int { return 17 })
		cluster.WaitConverged()
		post := func() int {
			w := httptest.NewRecorder()
			r := httptest.NewRequest(http.MethodPost, "http://localhost/book?show=hamlet", nil)
			bookHandler(cluster.Node(0).Server()).ServeHTTP(w, r)
			return w.Code
		}
		if got := post(); got != http.StatusOK {
			t.Errorf("got status %d, want 200", got)
		}

		cluster.Node(1).Kill()
		cluster.WaitConverged()
		if got := post(); got != http.StatusServiceUnavailable {
			t.Errorf("got status %d during the outage, want 503", got)
		}
	})
}

func userOfSession(_ context.Context, session string) (string, error) {
	switch session {
	case "valid":
		return "ada", nil
	case "unverifiable":
		return "", mpreg.Errorf(mpreg.Unavailable, "the session store is down")
	}
	return "", errors.New("unknown session")
}

func sessionOptions(int) []mpreg.ServerOption {
	const clusterToken = "secret"
	authenticate := func(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if subtle.ConstantTimeCompare([]byte(c.Token), []byte(clusterToken)) == 1 {
			return mpreg.Identity{Name: "node", Node: true}, nil
		}
		user, err := userOfSession(ctx, c.Token)
		if err != nil {
			return mpreg.Identity{}, err
		}
		return mpreg.Identity{Name: "user:" + user, Recheck: time.Minute}, nil
	}
	options := []mpreg.ServerOption{mpreg.WithAuthenticator(authenticate), mpreg.WithToken(clusterToken)}
	return options
}

func TestSessionCookies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(sessionOptions))
		cluster.Node(1).Server().MustRegister("book", func(ctx context.Context, _ string) int {
			if got := mpreg.InfoFromContext(ctx).Identity.Name; got != "user:ada" {
				t.Errorf("got the caller %q, want user:ada", got)
			}
			return 17
		})
		cluster.WaitConverged()
		for _, row := range []struct {
			cookie, origin string
			want           int
		}{
			{"session=valid", "https://shop.test", http.StatusOK},
			{"session=valid", "https://other.test", http.StatusForbidden},
			{"session=unknown", "https://shop.test", http.StatusUnauthorized},
			{"session=unverifiable", "https://shop.test", http.StatusServiceUnavailable},
			{"", "https://shop.test", http.StatusUnauthorized},
		} {
			w := httptest.NewRecorder()
			r := httptest.NewRequest(http.MethodPost, "https://shop.test/book", nil)
			r.Header.Set("Cookie", row.cookie)
			r.Header.Set("Origin", row.origin)
			sessionAsToken(bookHandler(cluster.Node(0).Server())).ServeHTTP(w, r)
			if w.Code != row.want {
				t.Errorf("%q from %s: got status %d, want %d", row.cookie, row.origin, w.Code, row.want)
			}
		}
	})
}

func stoppingContext(server *mpreg.Server) context.Context {
	stopping, stopFeeds := context.WithCancel(context.Background())
	server.BeforeDrain(func(context.Context) error {
		stopFeeds()
		return nil
	})
	return stopping
}

func subscribeToSeats() (_ <-chan int, unsubscribe func()) {
	updates := make(chan int, 1)
	updates <- 100
	return updates, func() {}
}

func registerSeats(stopping context.Context, server *mpreg.Server) {
	server.MustRegister("seats.watch", func(ctx context.Context) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			updates, unsubscribe := subscribeToSeats()
			defer unsubscribe()
			for {
				select {
				case seats := <-updates:
					if !yield(seats, nil) {
						return
					}
				case <-ctx.Done():
					return
				case <-stopping.Done():
					return
				}
			}
		}
	})
}

// TestOpenFeedDoesNotDelayShutdown relies on Stop to fail if it has to wait for DrainTimeout.
func TestOpenFeedDoesNotDelayShutdown(t *testing.T) {
	for stopped, name := range []string{"the web service", "the producer"} {
		t.Run(name, func(t *testing.T) {
			cluster := mpregtest.NewCluster(t, 2)
			front := cluster.Node(0).Server()
			producer := cluster.Node(1).Server()
			registerSeats(stoppingContext(producer), producer)
			cluster.WaitConverged()
			web := httptest.NewServer(feedHandler(stoppingContext(front), front))
			defer web.Close()
			front.BeforeDrain(web.Config.Shutdown)

			response, err := web.Client().Get(web.URL)
			testkit.Must(t, err)
			defer response.Body.Close()
			if got, err := bufio.NewReader(response.Body).ReadString('\n'); got != "data: 100\n" {
				t.Fatalf("got %q, %v, want the first event", got, err)
			}
			testkit.Must(t, cluster.Node(stopped).Stop())
			_, err = io.ReadAll(response.Body)
			testkit.Must(t, err)
		})
	}
}

func TestShutdownThatWaitsForAFeedNamesTheGuide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		registerSeats(t.Context(), node.Server())
		r := httptest.NewRequest(http.MethodGet, "http://localhost/feed", nil)
		go feedHandler(t.Context(), node.Server()).ServeHTTP(httptest.NewRecorder(), r)
		synctest.Wait()
		if err := node.Stop(); err == nil || !strings.Contains(err.Error(), "web-services.md") {
			t.Errorf("got %v, want an error that names the guide", err)
		}
	})
}

package transit

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestPage(t *testing.T) {
	request := httptest.NewRequest(http.MethodGet, "/stations/3?rider=13", http.NoBody)
	request.Header.Set("Accept-Language", "de")
	response := httptest.NewRecorder()
	newDirectFrontEnd().ServeHTTP(response, request)
	var got page
	if err := json.Unmarshal(response.Body.Bytes(), &got); err != nil {
		t.Fatalf("%v: %s", err, response.Body)
	}
	if len(got.Departures) != 20 || len(got.Alerts) != 3 {
		t.Fatalf("got %d departures and %d alerts, want 20 and 3", len(got.Departures), len(got.Alerts))
	}
	// Zones 3 to 1 cost 720 cents, less 25 %.
	if got.Rider != "Rider 13" || got.FareCents != 540 {
		t.Errorf("%q pays %d, want Rider 13 and 540", got.Rider, got.FareCents)
	}
	// Trip 61 is scheduled for 8:03, and is 30 s late.
	want := pageDeparture{
		Line: "M10", Color: 0xc18240, DestinationID: 70, Destination: "Marktstraße 70", Via: "Marktstraße 62", Platform: 2,
		Expected: time.Date(2030, time.March, 4, 8, 3, 30, 0, time.UTC).Unix(), Position: [2]float64{52.0061, 13.0061}, Occupancy: 2,
	}
	if got.Departures[1] != want {
		t.Errorf("got %+v, want %+v", got.Departures[1], want)
	}
}

func TestCheckCallRejects(t *testing.T) {
	timed, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	for name, ctx := range map[string]context.Context{
		"no deadline":    metadata.NewIncomingContext(t.Context(), metadata.Pairs(languageKey, "en")),
		"no language":    timed,
		"language twice": metadata.NewIncomingContext(timed, metadata.Pairs(languageKey, "en", languageKey, "en")),
	} {
		if _, err := checkCall(ctx); err == nil {
			t.Errorf("%s: the call was accepted", name)
		}
	}
}

func TestClientChecksPages(t *testing.T) {
	direct := newDirectFrontEnd()
	for _, row := range []struct {
		name     string
		language string // replaces that of the request
		want     string // in the error
	}{
		{"correct", "", ""},
		{"other language", "de", "wrong page"},
		{"failure", "xx", "502 Bad Gateway"},
	} {
		t.Run(row.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if row.language != "" {
					r.Header.Set("Accept-Language", row.language)
				}
				direct.ServeHTTP(w, r)
			}))
			defer server.Close()
			c, err := NewClient(t.Context(), server.Listener.Addr().String(), 1)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			err = c.Get(t.Context())
			if (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
		})
	}
}

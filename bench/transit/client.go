package transit

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
)

// Client requests pages from a front end and checks them. It is safe for concurrent use.
type Client struct {
	http    *http.Client
	queries []query
	sent    atomic.Uint64
}

// query is a request and its expected page.
type query struct {
	url      string
	language string
	want     []byte
}

// NewClient returns a client of the front end at a host and port. It keeps a connection open for
// each of the given number of callers.
func NewClient(ctx context.Context, address string, callers int) (*Client, error) {
	c := &Client{http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers}}}
	direct := newDirectFrontEnd()
	tags := slices.Sorted(maps.Keys(languages))
	for station := range stationCount {
		q := query{
			url:      fmt.Sprintf("http://%s/stations/%d?rider=%d", address, station, 1000+7*station),
			language: tags[station%len(tags)],
		}
		request, err := q.request(ctx)
		if err != nil {
			return nil, err
		}
		response := httptest.NewRecorder()
		direct.ServeHTTP(response, request)
		q.want = response.Body.Bytes()
		c.queries = append(c.queries, q)
	}
	return c, nil
}

func (q query) request(ctx context.Context) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, q.url, http.NoBody)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept-Language", q.language)
	return r, nil
}

// Get requests the next station's page, so that concurrent callers notice swapped responses. It
// returns an error unless the page is exactly the expected one.
func (c *Client) Get(ctx context.Context) error {
	q := c.queries[c.sent.Add(1)%stationCount]
	request, err := q.request(ctx)
	if err != nil {
		return err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	got := bytes.NewBuffer(make([]byte, 0, len(q.want)+bytes.MinRead))
	if _, err := io.Copy(got, response.Body); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s: %s", q.url, response.Status, bytes.TrimSpace(got.Bytes()))
	}
	if !bytes.Equal(got.Bytes(), q.want) {
		return fmt.Errorf("GET %s: wrong page: got %s, want %s", q.url, got, q.want)
	}
	return nil
}

// Close closes the client's idle connections.
func (c *Client) Close() error {
	c.http.CloseIdleConnections()
	return nil
}

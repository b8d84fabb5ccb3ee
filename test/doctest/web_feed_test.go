package doctest_test

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// An EventSource reconnects only after status 200 with the content type of a feed.
func TestFeedSurvivesSessionStoreOutage(t *testing.T) {
	type response struct {
		status            int
		contentType, body string
	}
	synctest.Test(t, func(t *testing.T) {
		server := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(sessionOptions)).Node(0).Server()
		server.MustRegister("seats.watch", func() int { return 100 })
		for session, want := range map[string]response{
			"valid":        {http.StatusOK, "text/event-stream", "data: 100\n\n"},
			"unverifiable": {http.StatusOK, "text/event-stream", ""},
			"unknown":      {http.StatusUnauthorized, "text/plain; charset=utf-8", "Unauthorized\n"},
		} {
			w := httptest.NewRecorder()
			r := httptest.NewRequest(http.MethodGet, "https://shop.test/feed", nil)
			r.Header.Set("Cookie", "session="+session)
			sessionAsToken(feedHandler(t.Context(), server)).ServeHTTP(w, r)
			got := response{w.Code, w.Header().Get("Content-Type"), w.Body.String()}
			if got != want {
				t.Errorf("%s session: got %+v, want %+v", session, got, want)
			}
		}
	})
}

// defaultNginx keeps nginx's defaults for proxying. It runs one process, which writes only to its own directory.
const defaultNginx = `
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path tmp;
    proxy_temp_path tmp;
    fastcgi_temp_path tmp;
    uwsgi_temp_path tmp;
    scgi_temp_path tmp;
    server {
        listen %s;
        location / { proxy_pass %s; }
    }
}`

func TestFeedBehindNginx(t *testing.T) {
	program := testkit.Program(t, "MPREG_TEST_PROXIES", "nginx", "/usr/sbin/nginx")
	server := mpregtest.NewCluster(t, 1).Node(0).Server()
	registerSeats(t.Context(), server)
	web := httptest.NewServer(feedHandler(t.Context(), server))
	t.Cleanup(web.Close)

	address := "127.0.0.1:" + testkit.FreePort(t)
	dir := t.TempDir()
	config := filepath.Join(dir, "nginx.conf")
	testkit.Must(t, os.WriteFile(config, fmt.Appendf(nil, defaultNginx, address, web.URL), 0o600))
	nginx := exec.CommandContext(t.Context(), program, "-e", "stderr", "-p", dir, "-c", config)
	nginx.Stderr = t.Output()
	testkit.Must(t, nginx.Start())
	t.Cleanup(func() { _ = nginx.Wait() }) // the error only reports that nginx was killed

	client := web.Client()
	client.Timeout = testkit.Patience
	testkit.Eventually(t, "the first event of a feed that is still open", func() bool {
		response, err := client.Get("http://" + address)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		line, _ := bufio.NewReader(response.Body).ReadString('\n')
		return line == "data: 100\n"
	})
}

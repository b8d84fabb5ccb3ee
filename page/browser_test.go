package page_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
)

// browser is a tab of Chromium that a test drives over its debugging protocol.
type browser struct {
	t       *testing.T
	link    *websocket.Conn
	session string
	last    int
}

// startBrowser starts a browser that runs until the test ends, and returns its debugging URL. It finds no host but this one.
// If it does not come up, startBrowser logs its output and returns "".
func startBrowser(t *testing.T) string {
	t.Helper()
	program := testkit.Browser(t)
	dir := t.TempDir()
	ctx, leave := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
		"--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync", "--hide-scrollbars",
		"--ignore-certificate-errors", // the browser does not know the tests' CA
		"--host-resolver-rules=MAP node.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--remote-debugging-port=0", "--user-data-dir="+dir, "about:blank")
	var output bytes.Buffer
	cmd.Stderr = &output // through a pipe, so that Wait waits for all processes of the browser
	testkit.Must(t, cmd.Start())
	stop := sync.OnceValue(func() error {
		leave()
		return cmd.Wait()
	})
	t.Cleanup(func() { _ = stop() })
	for deadline := time.Now().Add(testkit.Patience); time.Now().Before(deadline); testkit.Delay(10 * time.Millisecond) {
		text, _ := os.ReadFile(filepath.Join(dir, "DevToolsActivePort"))
		if port, path, whole := strings.Cut(strings.TrimSpace(string(text)), "\n"); whole {
			return "ws://127.0.0.1:" + port + path
		}
	}
	err := stop()
	t.Logf("the browser has not opened its debugging port: %v\n%s", err, &output)
	return ""
}

// openBrowser starts a browser and opens a tab.
func openBrowser(t *testing.T) *browser {
	t.Helper()
	url := startBrowser(t)
	if url == "" { // Chromium's own start can fail on a busy machine, before it has loaded any page
		url = startBrowser(t)
	}
	if url == "" {
		t.Fatal("the browser does not start")
	}
	link, _, err := websocket.DefaultDialer.DialContext(t.Context(), url, nil)
	testkit.Must(t, err)
	t.Cleanup(func() { _ = link.Close() })
	b := &browser{t: t, link: link}
	var target struct{ TargetID string }
	b.do("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	b.do("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	return b
}

// do sends a command to the browser and waits for its response.
func (b *browser) do(method string, params map[string]any, result any) {
	b.t.Helper()
	b.last++
	message := map[string]any{"id": b.last, "method": method, "params": params}
	if b.session != "" {
		message["sessionId"] = b.session
	}
	testkit.Must(b.t, b.link.WriteJSON(message))
	for {
		var answer struct {
			ID     int
			Result json.RawMessage
			Error  *struct{ Message string }
		}
		testkit.Must(b.t, b.link.ReadJSON(&answer))
		if answer.ID != b.last {
			continue // an event
		}
		if answer.Error != nil {
			b.t.Fatalf("%s: %s", method, answer.Error.Message)
		}
		if result != nil {
			testkit.Must(b.t, json.Unmarshal(answer.Result, result))
		}
		return
	}
}

// size sets the size of the window and the colours that its user prefers.
func (b *browser) size(width, height int, scheme string) {
	b.t.Helper()
	b.do("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}, nil)
	b.do("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": scheme}}}, nil)
}

func (b *browser) open(url string) {
	b.t.Helper()
	b.do("Page.navigate", map[string]any{"url": url}, nil)
}

// eval returns the value of an expression in the page, as text.
func (b *browser) eval(expression string) string {
	b.t.Helper()
	var out struct {
		Result           struct{ Value any }
		ExceptionDetails *struct {
			Text      string
			Exception struct{ Description string }
		}
	}
	b.do("Runtime.evaluate", map[string]any{"expression": "Promise.resolve(" + expression + ").then(String)", "awaitPromise": true, "returnByValue": true}, &out)
	if e := out.ExceptionDetails; e != nil {
		b.t.Fatalf("%s: %s %s", expression, e.Text, e.Exception.Description)
	}
	text, _ := out.Result.Value.(string)
	return text
}

// sees waits until the text that is visible in an element contains another one.
func (b *browser) sees(selector, text string) {
	b.t.Helper()
	shown := ""
	defer func() {
		if b.t.Failed() {
			b.t.Logf("%s shows: %s\nthe page shows: %s", selector, shown, b.eval("document.body.innerText"))
		}
	}()
	testkit.Eventually(b.t, selector+" shows "+text, func() bool {
		shown = b.eval(`new Promise((done) => setTimeout(done, 20)).then(() => {
			const e = document.querySelector(` + quoted(selector) + `);
			return e?.checkVisibility() ? e.innerText : "";
		})`)
		return strings.Contains(shown, text) && (text != "" || shown != "")
	})
}

// enter writes text into an input, as if it had been typed.
func (b *browser) enter(selector, text string) {
	b.t.Helper()
	b.eval("(document.querySelector(" + quoted(selector) + ").select(), 1)")
	b.do("Input.insertText", map[string]any{"text": text}, nil)
}

// press presses a key on what has the focus.
func (b *browser) press(key string, code int) {
	b.t.Helper()
	text := ""
	if key == "Enter" {
		text = "\r"
	}
	for _, kind := range []string{"keyDown", "keyUp"} {
		b.do("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": key, "code": key, "windowsVirtualKeyCode": code, "text": text}, nil)
	}
}

func quoted(text string) string {
	out, _ := json.Marshal(text) // a string always has a form in JSON
	return string(out)
}

// picture writes what the window shows to a file.
func (b *browser) picture(file string) {
	b.t.Helper()
	var out struct{ Data string }
	b.do("Page.captureScreenshot", map[string]any{"format": "png"}, &out)
	image, err := io.ReadAll(base64.NewDecoder(base64.StdEncoding, bytes.NewReader([]byte(out.Data))))
	testkit.Must(b.t, err)
	testkit.Must(b.t, os.WriteFile(file, image, 0o600))
}

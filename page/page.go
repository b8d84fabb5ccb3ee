// Package page serves mpreg's web UI, which shows a cluster's problems, functions, nodes and
// recent errors, and has a form for making calls. Call [Add] to enable it on a node. See
// docs/operations/web-ui.md.
package page

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/clients/js"
)

//go:embed files
var embedded embed.FS

// policy is the Content-Security-Policy, which restricts the UI to its own origin. Names and
// error messages are untrusted: if one were ever rendered as markup, it could not run scripts
// or send data.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// types maps file extensions to content types, because the system's MIME tables may differ.
var types = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
	".mjs": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
}

// Add serves the web UI at the root of [mpreg.Server.HTTP], with its assets under /page/. For a
// mounted node, the UI appears wherever the application mounts that handler. Add must be called
// at most once per server.
//
// The assets are public and contain no cluster data. The UI fetches its data with ordinary calls,
// and prompts for a token if the node requires one. To diagnose problems, the UI sends the fetched
// data to POST /page/problems, which any authenticated caller may use.
func Add(s *mpreg.Server) {
	entries, err := fs.ReadDir(embedded, "files")
	if err != nil {
		panic(err) // the directory is embedded
	}
	for _, entry := range entries {
		content, err := embedded.ReadFile(path.Join("files", entry.Name()))
		if err != nil {
			panic(err)
		}
		pattern := "GET /page/" + entry.Name()
		if entry.Name() == "index.html" {
			pattern = "GET /{$}"
		}
		s.HandlePublic(pattern, file(entry.Name(), content))
	}
	s.HandlePublic("GET /page/mpreg.mjs", file("mpreg.mjs", js.Module))
	s.HandlePublic("POST /page/problems", newDiagnoser(s))
}

// file returns a handler that serves one asset. Browsers revalidate it on every use, so the UI
// matches the node after an upgrade.
func file(name string, content []byte) http.Handler {
	tag := fmt.Sprintf(`"%x"`, sha256.Sum256(content))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for key, value := range map[string]string{
			"Content-Type": types[path.Ext(name)], "X-Content-Type-Options": "nosniff",
			"Content-Security-Policy": policy, "X-Frame-Options": "DENY", // for browsers without frame-ancestors
			"Cross-Origin-Opener-Policy": "same-origin", "Referrer-Policy": "no-referrer",
			"Cache-Control": "no-cache", "Etag": tag,
		} {
			w.Header().Set(key, value)
		}
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	})
}

// Package page shows a cluster in a browser: its nodes and links, its functions, and a form to
// call them. docs/operations/web-ui.md describes the page.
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

// policy lets the page load and ask only what is at its own origin. Names of nodes and functions
// come from others: should one ever reach the page as markup, it could not run or send anything.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// types are the types of the files by their extensions. The tables of the machine may have others.
var types = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
	".mjs": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
}

// Add shows the page at the root of what [mpreg.Server.HTTP] answers, and has its files at /page/.
// A node that is mounted in an HTTP server shows it where that handler is mounted.
//
// The files are public, and tell nothing: what the page shows it gets by calls, for which it asks
// for a token if the node does. Add must be called once for a server.
func Add(s *mpreg.Server) {
	entries, err := fs.ReadDir(embedded, "files")
	if err != nil {
		panic(err) // the directory is part of the program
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
}

// file answers with a file of the page. Browsers ask each time whether it has changed, so that
// the page fits the node after an update.
func file(name string, content []byte) http.Handler {
	tag := fmt.Sprintf(`"%x"`, sha256.Sum256(content))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for key, value := range map[string]string{
			"Content-Type": types[path.Ext(name)], "X-Content-Type-Options": "nosniff",
			"Content-Security-Policy": policy, "X-Frame-Options": "DENY", // for browsers that don't know frame-ancestors
			"Cross-Origin-Opener-Policy": "same-origin", "Referrer-Policy": "no-referrer",
			"Cache-Control": "no-cache", "Etag": tag,
		} {
			w.Header().Set(key, value)
		}
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	})
}

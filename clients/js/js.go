// Package js embeds the JavaScript client, so that Go programs can serve it to browsers.
package js

import _ "embed"

// Module is the source of mpreg.mjs, an ES module for browsers and Node.js. It must not be
// modified.
//
//go:embed mpreg.mjs
var Module []byte

// Memload measures a node under a hard memory limit, in a host that has data and garbage of its own. README.md explains how
// to run it.
//
// It uses only the API that all releases since 76f8c49 have, so that it can be built in their trees too.
package main

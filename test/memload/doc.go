// Memload measures a node under a hard memory limit, in a host that has data and garbage of its own. README.md explains how
// to run it.
//
// It uses only the API that the previous release has, so that it can be built in its tree too.
package main

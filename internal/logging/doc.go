// Package logging keeps log output from blocking or flooding a node.
package logging

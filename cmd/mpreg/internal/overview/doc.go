// Package overview turns a sample of a cluster into what mpreg top and mpreg doctor print.
package overview

// Package requestfile reads the files of mpreg run, and explains what is wrong with them.
package requestfile

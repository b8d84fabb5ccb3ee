// Package baseline reads and writes the files of mpreg check, and compares them with the functions of a cluster.
package baseline

// Package baseline reads and writes the files of mpreg check and mpregtest.CheckContract, and compares them with the
// functions of a cluster.
package baseline

// Package releasetest tests that released versions and today's work together. It has
// tests only.
//
// Each commit that .ci/released names is built from the history of this clone. Its
// nodes, clients, workers and command line run in clusters with today's, as processes
// on 127.0.0.1. What they call, and what that must give, is one program in testdata,
// which was written for the first release and is compiled with both versions: a program
// that has worked compiles and works with every later version.
//
// Where the clone has no such history the tests are skipped. With
// MPREG_TEST_RELEASED=require in the environment they fail instead.
package releasetest

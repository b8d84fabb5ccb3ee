// Package releasetest checks compatibility with the previous release, which .ci/released names.
// It contains only tests.
//
// That release is built from the git history. Its nodes, clients, workers and CLI run in
// clusters with the current version, as processes on 127.0.0.1. testdata/program represents
// a user's program and is compiled against both versions. HTTP responses, metrics and file
// formats are compared by giving both versions the same input. So are values, Python models,
// workloads, incidents and costs, with the programs in test/compare.
//
// Without the git history the tests are skipped, or fail if MPREG_TEST_RELEASED=require.
package releasetest

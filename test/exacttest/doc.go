// Package exacttest compares the calls that "mpreggen -exact" generates, and random call graphs of them, with direct Go calls,
// for services of random types.
//
// The types and their services are committed, so that a run needs neither the generator nor a second build.
// TestOracleIsCurrent in cmd/mpreggen fails if they are stale, and this command writes them again:
//
//	go test ./cmd/mpreggen -run TestOracleIsCurrent -oracle.update
//
// To try other types, add a flag such as -oracle.seed=2 and test this package. Then run the command again without that flag.
// To try more values, test this package with a flag such as -oracle.scale=20. With -v, the tests log why calls fail.
package exacttest

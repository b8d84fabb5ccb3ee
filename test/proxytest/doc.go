// Package proxytest runs a cluster behind nginx and HAProxy, with the configurations in deploy.
//
// The tests are skipped if either program is missing, or fail if MPREG_TEST_PROXIES=require. They do not
// need root. To see calls fail without a lame-duck period:
//
//	go test ./test/proxytest -run RollingRestart -v -lameduck=0
package proxytest

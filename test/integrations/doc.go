// Package integrations tests mpregotel and mpregprom against the newest OpenTelemetry and
// Prometheus libraries, a node mounted in popular routers, and clients generated from its OpenAPI
// document. It also runs the conformance suite with gRPC stubs as the caller.
//
// It is a separate module because every requirement of the main module, even one that only a test
// needs, becomes a minimum version for programs that import mpreg. The OTLP exporter, for example,
// requires gRPC. To move to newer versions, run in this directory:
//
//	go get -t -u ./... && go mod tidy
//
// Keep bench on the same version of gRPC, so that CI compiles it once.
package integrations

// Package oteltest tests mpregotel with the OpenTelemetry SDK. The main module must not require the SDK: every importer would
// get that requirement, and a current version of it would also raise the minimum version of the API.
package oteltest

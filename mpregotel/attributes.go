package mpregotel

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/mpreg/mpreg"
)

// OpenTelemetry's semantic conventions, version 1.45. They are repeated here because importing
// that semconv package would force a recent OpenTelemetry on every user of this module.
// TestSemanticConventions in test/integrations compares the two.
const (
	schemaURL = "https://opentelemetry.io/schemas/1.45.0"

	keySystem        = attribute.Key("rpc.system.name")
	keyMethod        = attribute.Key("rpc.method")
	keyStatusCode    = attribute.Key("rpc.status_code")
	keyErrorType     = attribute.Key("error.type")
	keyServerAddress = attribute.Key("server.address")
	keyServerPort    = attribute.Key("server.port")
	keyPeerAddress   = attribute.Key("network.peer.address")
	keyPeerPort      = attribute.Key("network.peer.port")
)

// The attributes that OpenTelemetry does not define. Log lines of nodes have the same keys without
// the prefix, so that a span leads to its lines.
const (
	keyNode     = attribute.Key("mpreg.node")
	keyNodeID   = attribute.Key("mpreg.node_id")
	keyPeerName = attribute.Key("mpreg.peer_name")
	keyRequest  = attribute.Key("mpreg.request")
	keyCommand  = attribute.Key("mpreg.command")
	keyExecuted = attribute.Key("mpreg.executed")
)

// details returns the attributes of a step that only a recorded span has.
func details(step *mpreg.Step) []attribute.KeyValue {
	list := make([]attribute.KeyValue, 0, 7)
	for _, a := range [...]struct {
		key   attribute.Key
		value string
	}{
		{keyNode, step.Node}, {keyNodeID, step.NodeID}, {keyPeerName, step.To}, {keyRequest, step.Request}, {keyCommand, step.Command},
	} {
		if a.value != "" {
			list = append(list, a.key.String(a.value))
		}
	}
	host, port, err := net.SplitHostPort(step.Peer)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP != nil {
		return list
	}
	return appendAddress(list, keyPeerAddress, host, keyPeerPort, port)
}

// appendAddress appends an address and its port, if that is a number.
func appendAddress(list []attribute.KeyValue, address attribute.Key, host string, number attribute.Key, port string) []attribute.KeyValue {
	list = append(list, address.String(host))
	if n, err := strconv.Atoi(port); err == nil {
		list = append(list, number.Int(n))
	}
	return list
}

// fail records how a step failed.
func fail(span trace.Span, kind trace.SpanKind, err error) {
	e, ok := errors.AsType[*mpreg.Error](err)
	if !ok {
		span.SetAttributes(keyErrorType.String("_OTHER"))
		span.SetStatus(codes.Error, "")
		return
	}
	code := strings.TrimPrefix(e.Code.String(), "code ") // applications' codes are only numbers
	span.SetAttributes(keyStatusCode.String(code), keyExecuted.String(e.Executed.String()))
	if kind == trace.SpanKindServer && slices.Contains(callersFault, e.Code) {
		return
	}
	span.SetAttributes(keyErrorType.String(code))
	span.SetStatus(codes.Error, "")
}

// callersFault are the codes that do not count as errors of the node that answers with them:
// otherwise a caller's mistakes would look like trouble in the cluster.
var callersFault = []mpreg.Code{
	mpreg.InvalidRequest, mpreg.WrongCluster, mpreg.InvalidArgument, mpreg.Canceled,
	mpreg.Unauthenticated, mpreg.PermissionDenied, mpreg.ResourceExhausted,
}

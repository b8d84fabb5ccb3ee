package mpreggrpc

import (
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// A method is what a .proto file says about an RPC.
type method struct {
	path          string                   // "/package.Service/Method"
	request       protoreflect.MessageType // nil unless its generated code is linked, as is response
	response      protoreflect.MessageType
	clientStreams bool
	serverStreams bool
	idempotent    bool
}

// functionName returns the name of the function for a method's path.
func functionName(path string) string { return strings.TrimPrefix(path, "/") }

// linkedMethods maps paths to the *method that linkedMethod has found.
var linkedMethods sync.Map

// linkedMethod returns a method whose generated code is part of this program, or else nil.
func linkedMethod(path string) *method {
	cached, _ := linkedMethods.Load(path)
	if m, ok := cached.(*method); ok {
		return m
	}
	d := findMethodDescriptor(path)
	if d == nil {
		return nil
	}
	request, requestErr := protoregistry.GlobalTypes.FindMessageByName(d.Input().FullName())
	response, responseErr := protoregistry.GlobalTypes.FindMessageByName(d.Output().FullName())
	if requestErr != nil || responseErr != nil {
		return nil
	}
	options, _ := d.Options().(*descriptorpb.MethodOptions)
	m := &method{
		path:          path,
		request:       request,
		response:      response,
		clientStreams: d.IsStreamingClient(),
		serverStreams: d.IsStreamingServer(),
		idempotent:    options.GetIdempotencyLevel() != descriptorpb.MethodOptions_IDEMPOTENCY_UNKNOWN,
	}
	linkedMethods.Store(path, m)
	return m
}

// findMethodDescriptor returns the linked descriptor of a method, or nil.
func findMethodDescriptor(path string) protoreflect.MethodDescriptor {
	service, name, _ := strings.Cut(functionName(path), "/")
	d, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(service))
	if d, ok := d.(protoreflect.ServiceDescriptor); ok {
		return d.Methods().ByName(protoreflect.Name(name))
	}
	return nil
}

package mpreggrpc

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/mpreg/mpreg"
)

// describedMethods holds the methods that a gateway knows only from the descriptions of their functions.
// Their message types have the right names but no fields, so they keep all bytes as unknown fields.
type describedMethods struct {
	byPath sync.Map // of *method; only those that the cluster has provided
}

// find returns a method, and asks the cluster the first time.
func (d *describedMethods) find(ctx context.Context, client *mpreg.Client, path string) (*method, error) {
	cached, _ := d.byPath.Load(path)
	if m, ok := cached.(*method); ok {
		return m, nil
	}
	descriptions, err := mpreg.Call[[]mpreg.Description](ctx, client, "mpreg.describe", functionName(path))
	if err != nil && !errors.Is(err, mpreg.NotFound) {
		return nil, err
	}
	for _, description := range descriptions {
		if m := methodOf(path, description); m != nil {
			d.byPath.Store(path, m)
			return m, nil
		}
	}
	// Let the call itself fail, so that the caller learns no more than its access rules allow.
	empty := new(emptypb.Empty).ProtoReflect().Type()
	return &method{path: path, request: empty, response: empty, clientStreams: true, serverStreams: true, unknown: true}, nil
}

// A schema is the part of a JSON Schema that identifies a message, or a stream of them.
type schema struct {
	Title string  `json:"title"`
	Kind  string  `json:"x-protobuf-type"` // "message", or the name of a well-known type
	Items *schema `json:"items"`
}

// methodOf returns the method that a function implements, or nil if it does not have the form of one.
func methodOf(path string, d mpreg.Description) *method {
	var request, response schema
	if len(d.Params) != 1 || json.Unmarshal(d.Params[0], &request) != nil || json.Unmarshal(d.Result, &response) != nil {
		return nil
	}
	m := &method{path: path, serverStreams: d.Stream}
	if request.Kind == "" && request.Items != nil {
		m.clientStreams = true
		request = *request.Items
	}
	m.request = request.messageType()
	m.response = response.messageType()
	if m.request == nil || m.response == nil {
		return nil
	}
	return m
}

// messageType returns a type without fields for the message that s describes, or nil.
func (s schema) messageType() protoreflect.MessageType {
	name := protoreflect.FullName(s.Kind)
	if s.Kind == "message" {
		name = protoreflect.FullName(s.Title)
	}
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name:        new(strings.ReplaceAll(string(name), ".", "/") + ".proto"),
		Package:     new(string(name.Parent())),
		MessageType: []*descriptorpb.DescriptorProto{{Name: new(string(name.Name()))}},
	}, nil)
	if err != nil {
		return nil
	}
	return dynamicpb.NewMessageType(file.Messages().Get(0))
}

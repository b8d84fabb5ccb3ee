package mpreggrpc

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"
	v1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	v1alpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/mpreg/mpreg"
)

// A reflectionHandler serves one version of gRPC's reflection protocol.
type reflectionHandler func(reflection.ServerOptions, grpc.ServerStream) error

// reflectionHandlers maps paths to handlers. Many tools still speak only the older version.
var reflectionHandlers = map[string]reflectionHandler{
	v1.ServerReflection_ServerReflectionInfo_FullMethodName: func(o reflection.ServerOptions, s grpc.ServerStream) error {
		return v1.ServerReflection_ServiceDesc.Streams[0].Handler(reflection.NewServerV1(o), s)
	},
	v1alpha.ServerReflection_ServerReflectionInfo_FullMethodName: func(o reflection.ServerOptions, s grpc.ServerStream) error {
		return v1alpha.ServerReflection_ServiceDesc.Streams[0].Handler(reflection.NewServer(o), s)
	},
}

// serveReflection serves a reflection stream with the methods that client may see. own sees all.
func serveReflection(client, own *mpreg.Client, stream grpc.ServerStream, serve reflectionHandler) error {
	visible, err := linkedFunctions(stream.Context(), client)
	if err != nil {
		return err
	}
	services := make(serviceList)
	for _, method := range visible {
		services[string(method.Parent().FullName())] = grpc.ServiceInfo{}
	}
	options := reflection.ServerOptions{Services: services}
	if all, err := linkedFunctions(stream.Context(), own); err != nil || len(all) != len(visible) {
		if options.DescriptorResolver, options.ExtensionResolver, err = descriptorsOf(visible); err != nil {
			return err
		}
	}
	return serve(options, stream)
}

// linkedFunctions returns the descriptors of the functions that client may list, by their full names. Those of functions
// whose generated code is not linked are missing.
func linkedFunctions(ctx context.Context, client *mpreg.Client) (map[protoreflect.FullName]protoreflect.MethodDescriptor, error) {
	functions, err := mpreg.Call[[]mpreg.FunctionInfo](ctx, client, "mpreg.functions")
	methods := make(map[protoreflect.FullName]protoreflect.MethodDescriptor)
	for _, f := range functions {
		if d := findMethodDescriptor(f.Name); d != nil {
			methods[d.FullName()] = d
		}
	}
	return methods, err
}

// descriptorsOf returns the files of the given methods and those that they import, without any other method.
func descriptorsOf(methods map[protoreflect.FullName]protoreflect.MethodDescriptor) (*protoregistry.Files, *protoregistry.Types, error) {
	var set descriptorpb.FileDescriptorSet
	added := make(map[string]bool)
	var add func(file protoreflect.FileDescriptor)
	add = func(file protoreflect.FileDescriptor) {
		if added[file.Path()] || file.IsPlaceholder() {
			return
		}
		added[file.Path()] = true
		p := protodesc.ToFileDescriptorProto(file)
		p.Service = slices.DeleteFunc(p.Service, func(s *descriptorpb.ServiceDescriptorProto) bool {
			service := file.Package().Append(protoreflect.Name(s.GetName()))
			s.Method = slices.DeleteFunc(s.Method, func(m *descriptorpb.MethodDescriptorProto) bool {
				return methods[service.Append(protoreflect.Name(m.GetName()))] == nil
			})
			return len(s.Method) == 0
		})
		set.File = append(set.File, p)
		for i := range file.Imports().Len() {
			add(file.Imports().Get(i).FileDescriptor)
		}
	}
	for _, method := range methods {
		add(method.ParentFile())
	}
	files, err := protodesc.FileOptions{AllowUnresolvable: true}.NewFiles(&set)
	if err != nil {
		return nil, nil, err
	}
	extensions := new(protoregistry.Types)
	protoregistry.GlobalTypes.RangeExtensions(func(t protoreflect.ExtensionType) bool {
		found, _ := files.FindDescriptorByName(t.TypeDescriptor().FullName())
		if d, ok := found.(protoreflect.ExtensionDescriptor); ok {
			err = errors.Join(err, extensions.RegisterExtension(dynamicpb.NewExtensionType(d)))
		}
		return true
	})
	return files, extensions, err
}

// serviceList implements [reflection.ServiceInfoProvider], which needs only the names.
type serviceList map[string]grpc.ServiceInfo

func (l serviceList) GetServiceInfo() map[string]grpc.ServiceInfo { return l }

package mpreggrpc

import (
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"
	v1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	v1alpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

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

// serveReflection serves a reflection stream with the services that client may see.
func serveReflection(client *mpreg.Client, stream grpc.ServerStream, serve reflectionHandler) error {
	functions, err := mpreg.Call[[]mpreg.FunctionInfo](stream.Context(), client, "mpreg.functions")
	if err != nil {
		return err
	}
	services := make(serviceList)
	for _, f := range functions {
		if findMethodDescriptor(f.Name) != nil {
			service, _, _ := strings.Cut(f.Name, "/")
			services[service] = grpc.ServiceInfo{}
		}
	}
	return serve(reflection.ServerOptions{Services: services}, stream)
}

// serviceList implements [reflection.ServiceInfoProvider], which needs only the names.
type serviceList map[string]grpc.ServiceInfo

func (l serviceList) GetServiceInfo() map[string]grpc.ServiceInfo { return l }

// Package mpreggrpc runs generated gRPC services and stubs on an mpreg cluster, unchanged.
//
// A service registers its methods with a [Registrar] in place of a [grpc.Server]:
//
//	pb.RegisterShopServer(mpreggrpc.Registrar{Server: server}, impl)
//
// Its callers use a [Conn] in place of a [grpc.ClientConn]:
//
//	shop := pb.NewShopClient(mpreggrpc.Conn{Client: client})
//	receipt, err := shop.Charge(ctx, order, mpreggrpc.With(mpreg.Key(user)))
//
// Callers that still speak gRPC, in any language, reach the cluster through a [Gateway]:
//
//	s := grpc.NewServer(mpreggrpc.Gateway(server))
//
// Each method is an ordinary function named "package.Service/Method", so call graphs, access rules, HTTP
// and the other clients work for it too.
//
// This package is a module of its own, so that only its importers require gRPC. The guide is
// docs/guides/grpc.md in the repository.
package mpreggrpc

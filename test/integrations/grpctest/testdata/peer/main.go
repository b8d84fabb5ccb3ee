// Peer is a user's program, which release_test.go compiles against the previous release. Its arguments are its role:
//
//	service [URL] runs the service of the interoperability cases, and prints its node's URL
//	gateway URL   joins the node at URL, and prints the address of its gateway
//	stubs URL     runs the interoperability cases through the node at URL, and exits with 1 if one fails
//
// The first two run until their standard input ends.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/test/integrations/grpctest/testdata/failure"
)

func main() {
	switch os.Args[1] {
	case "service":
		node := newNode(mpreg.Config{Name: "released", Peers: os.Args[2:]})
		pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: node}, failure.NewServer())
		serve(node)
		fmt.Println(node.URL())
	case "gateway":
		node := newNode(mpreg.Config{Name: "released", Peers: os.Args[2:]})
		serve(node)
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must(err)
		go grpc.NewServer(mpreggrpc.Gateway(node)).Serve(listener)
		fmt.Println(listener.Addr())
	case "stubs":
		runCases(mpreggrpc.Conn{Client: mpreg.NewClient(os.Args[2])})
		return
	}
	io.Copy(io.Discard, os.Stdin)
}

func newNode(cfg mpreg.Config) *mpreg.Server {
	node, err := mpreg.NewServer(cfg)
	must(err)
	return node
}

func serve(node *mpreg.Server) {
	go func() { must(node.Serve(context.Background())) }()
	must(node.Ready(context.Background()))
}

func runCases(conn grpc.ClientConnInterface) {
	for _, do := range []func(context.Context, pb.TestServiceClient, ...grpc.CallOption){
		interop.DoEmptyUnaryCall, interop.DoLargeUnaryCall, interop.DoClientStreaming, interop.DoServerStreaming,
		interop.DoPingPong, interop.DoEmptyStream, interop.DoTimeoutOnSleepingServer, interop.DoCancelAfterBegin,
		interop.DoCancelAfterFirstResponse, interop.DoStatusCodeAndMessage, interop.DoSpecialStatusMessage,
		interop.DoCustomMetadata,
	} {
		do(context.Background(), pb.NewTestServiceClient(conn))
	}
	_, err := pb.NewUnimplementedServiceClient(conn).UnimplementedCall(context.Background(), new(pb.Empty))
	if status.Code(err) != codes.Unavailable { // see docs/UPGRADING.md
		log.Fatalf("a service without a provider: %v", err)
	}
	must(failure.Check(context.Background(), conn))
	fmt.Println("passed")
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

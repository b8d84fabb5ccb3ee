// Grpc is a small server of grpc-go. The generated health service stands in for an application's.
package main

import (
	"log" //nolint:depguard // as a first program would
	"net"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

func main() {
	l, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("MPREG_PORT")) //nolint:noctx // as a first program would
	if err != nil {
		log.Fatal(err)
	}
	s := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	log.Fatal(s.Serve(l))
}

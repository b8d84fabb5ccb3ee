// Grpcclient is a program that makes one call with grpc-go.
package main

import (
	"context"
	"log" //nolint:depguard // as a first program would
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
)

func main() {
	conn, err := grpc.NewClient("127.0.0.1:"+os.Getenv("MPREG_PORT"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	if _, err := grpc_health_v1.NewHealthClient(conn).Check(context.Background(), nil); err != nil {
		log.Fatal(err)
	}
}

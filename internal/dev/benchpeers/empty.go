package main

import (
	"context"
	"errors"
	"net"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// empty is a gRPC server that answers each put at once, and stores nothing. It is the floor of a call by etcd's client.
type empty struct {
	pb.UnimplementedKVServer
	etcdClients
	server *grpc.Server
}

func startEmpty(context.Context, string) (system, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	e := &empty{server: grpc.NewServer(grpc.NumStreamWorkers(128), grpc.StaticStreamWindowSize(64<<10), grpc.StaticConnWindowSize(32<<20))}
	pb.RegisterKVServer(e.server, e)
	go func() { _ = e.server.Serve(l) }() // ends with close
	return e, e.connect(l.Addr().String())
}

func (*empty) Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error) {
	return &pb.PutResponse{Header: &pb.ResponseHeader{ClusterId: 1 << 63, MemberId: 1 << 63, Revision: 1 << 20, RaftTerm: 1}}, nil
}

func (*empty) get(context.Context, string) error { return errors.ErrUnsupported }

func (*empty) calls(context.Context) (uint64, error) { return 0, nil }

func (e *empty) close() error {
	defer e.server.Stop()
	return e.etcdClients.close()
}

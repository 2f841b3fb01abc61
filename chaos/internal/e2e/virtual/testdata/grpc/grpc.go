package main

// The tests add this file to a copy of harness/examples/raft. The store then serves its clients with grpc-go, on a port of their own.

import (
	"context"
	_ "embed"
	"encoding/json"
	"log"
	"net"
	"slices"

	"github.com/bufbuild/protocompile"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

//go:embed kv.proto
var definitions string

// arguments has the fields of all requests.
type arguments struct {
	Key, ID         string
	Value, Expected []byte
}

func (n *Node) serveGRPC() {
	source := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"kv.proto": definitions})}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(source)}
	files, err := compiler.Compile(context.Background(), "kv.proto")
	if err != nil {
		log.Fatal(err)
	}

	server := grpc.NewServer()
	for i := range files[0].Services().Len() {
		service := files[0].Services().Get(i)
		described := grpc.ServiceDesc{ServiceName: string(service.FullName())}
		for j := range service.Methods().Len() {
			m := service.Methods().Get(j)
			described.Methods = append(described.Methods, grpc.MethodDesc{MethodName: string(m.Name()), Handler: n.handlerOf(m)})
		}
		server.RegisterService(&described, nil)
	}

	listener, err := net.Listen("tcp", ":9000")
	if err != nil {
		log.Fatal(err)
	}
	go server.Serve(listener)
}

func (n *Node) handlerOf(m protoreflect.MethodDescriptor) grpc.MethodHandler {
	return func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()

		var c arguments
		in := dynamicpb.NewMessage(m.Input())
		if err := decode(in); err != nil {
			return nil, err
		}
		if err := json.Unmarshal([]byte(protojson.Format(in)), &c); err != nil {
			return nil, err
		}

		reply, err := n.answer(ctx, string(m.Name()), c)
		if err != nil {
			return nil, err
		}
		out := dynamicpb.NewMessage(m.Output())
		return out, protojson.Unmarshal([]byte(reply), out)
	}
}

var results = map[error]string{nil: "OK", errNotLeader: "NOT_LEADER", errRefused: "NOT_EXECUTED", errNoMatch: "NO_MATCH"}

// answer returns a reply in JSON.
func (n *Node) answer(ctx context.Context, method string, c arguments) (string, error) {
	if method == "Status" {
		return n.onStatus(ctx, nil)
	}

	value, err := n.execute(ctx, method, c)
	if err == errNoKey {
		return "", status.Error(codes.NotFound, err.Error())
	}
	if results[err] == "" { // a write may still take effect
		return "", status.Error(codes.DeadlineExceeded, err.Error())
	}
	return string(encode(map[string]any{"result": results[err], "value": []byte(value)})), nil
}

func (n *Node) execute(ctx context.Context, method string, c arguments) (value string, err error) {
	switch method {
	case "Put":
		return "", n.write(ctx, Entry{Op: "put", Key: c.Key, Value: string(c.Value)})
	case "CompareAndSwap":
		return "", n.write(ctx, Entry{Op: "cas", Key: c.Key, Value: string(c.Value), Expect: string(c.Expected)})
	case "Delete":
		return "", n.write(ctx, Entry{Op: "delete", Key: c.Key})
	case "AddServer", "RemoveServer":
		return "", n.changeMembers(ctx, c.ID, method == "AddServer")
	}

	err = n.read(ctx, func() error {
		var exists bool
		value, exists = n.data[c.Key]
		if method == "Member" {
			members, _ := n.membersAt(n.commit)
			exists = slices.Contains(members, c.ID)
		}
		if !exists {
			return errNoKey
		}
		return nil
	})
	return value, err
}

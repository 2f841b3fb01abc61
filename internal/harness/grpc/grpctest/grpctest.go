// Package grpctest starts a server of grpc-go for the services in the text of a .proto file. It shares no code with the lab's client.
package grpctest

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Handler answers a call with a message in JSON. The request has the field names of the .proto file, and its zero values.
type Handler func(ctx context.Context, method string, request map[string]any) (reply string, err error)

// Server describes a server.
type Server struct {
	Proto      string // the path of a file from Write
	Handle     Handler
	Address    string // by default, any port of the loopback interface
	Reflection string // v1, v1alpha, or empty for none
	Options    []grpc.ServerOption
}

// Write returns the path of a new .proto file with these definitions.
func Write(t *testing.T, definitions string) string {
	path := filepath.Join(t.TempDir(), "kv.proto")
	if err := os.WriteFile(path, []byte("syntax = \"proto3\";\npackage store.v1;\n"+definitions), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// Start serves until the end of the test, and returns the address.
func (s Server) Start(t *testing.T) string {
	source := &protocompile.SourceResolver{ImportPaths: []string{filepath.Dir(s.Proto)}}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(source)}
	files, err := compiler.Compile(t.Context(), filepath.Base(s.Proto))
	if err != nil {
		t.Fatal(err)
	}

	server := grpc.NewServer(s.Options...)
	for i := range files[0].Services().Len() {
		server.RegisterService(s.describe(files[0].Services().Get(i)), nil)
	}
	options := reflection.ServerOptions{Services: server, DescriptorResolver: files.AsResolver()}
	switch s.Reflection {
	case "v1":
		grpc_reflection_v1.RegisterServerReflectionServer(server, reflection.NewServerV1(options))
	case "v1alpha":
		grpc_reflection_v1alpha.RegisterServerReflectionServer(server, reflection.NewServer(options))
	}

	listener, err := net.Listen("tcp", cmp.Or(s.Address, "127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func (s Server) describe(service protoreflect.ServiceDescriptor) *grpc.ServiceDesc {
	described := &grpc.ServiceDesc{ServiceName: string(service.FullName())}
	for i := range service.Methods().Len() {
		m := service.Methods().Get(i)
		handle := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			return s.call(ctx, m, decode)
		}
		described.Methods = append(described.Methods, grpc.MethodDesc{MethodName: string(m.Name()), Handler: handle})
	}
	return described
}

func (s Server) call(ctx context.Context, m protoreflect.MethodDescriptor, decode func(any) error) (any, error) {
	in := dynamicpb.NewMessage(m.Input())
	if err := decode(in); err != nil {
		return nil, err
	}
	var request map[string]any
	if err := json.Unmarshal([]byte(protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Format(in)), &request); err != nil {
		return nil, err
	}

	reply, err := s.Handle(ctx, string(m.Name()), request)
	if err != nil {
		return nil, err
	}
	out := dynamicpb.NewMessage(m.Output())
	return out, protojson.Unmarshal([]byte(reply), out)
}

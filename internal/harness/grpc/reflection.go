package grpc

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/bufbuild/protocompile/parser"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// ErrNoReflection is the error of Reflect for a server that answers, but doesn't describe itself.
var ErrNoReflection = errors.New("the server has no reflection")

// These are the numbers of fields in https://github.com/grpc/grpc-proto/blob/master/grpc/reflection/v1/reflection.proto.
const (
	fileByName     protowire.Number = 3 // in a request
	fileWithSymbol protowire.Number = 4
	listServices   protowire.Number = 7

	filesInReply    protowire.Number = 4
	servicesInReply protowire.Number = 6
)

// Reflect asks the server for its methods. Some servers have only the earlier version of the protocol, whose messages are the same.
func (s Server) Reflect(ctx context.Context) (Schema, error) {
	for _, version := range []string{"v1", "v1alpha"} {
		r := reflection{server: s, version: version, files: map[string]*descriptorpb.FileDescriptorProto{}}
		schema, err := r.schema(ctx)
		if !errors.Is(err, ErrNoReflection) {
			return schema, err
		}
	}
	return nil, ErrNoReflection
}

// reflection has the files that a server has sent so far, by their names.
type reflection struct {
	server  Server
	version string
	files   map[string]*descriptorpb.FileDescriptorProto
}

func (r reflection) schema(ctx context.Context) (schema Schema, err error) {
	listed, err := r.ask(ctx, listServices, "*", servicesInReply)
	if err != nil {
		return nil, err
	}
	var services []string
	for _, service := range listed {
		for _, name := range valuesAt(service, 1) {
			services = append(services, string(name))
		}
	}
	slices.Sort(services)

	for _, service := range services {
		if standardService.MatchString(service) {
			continue
		}

		name, err := r.fetch(ctx, fileWithSymbol, service)
		if err != nil {
			return nil, err
		}
		l := newLinker(reflectedFiles{r, ctx})
		file, err := l.link(name)
		if err != nil {
			return nil, fmt.Errorf("reflection: %w", err)
		}
		schema = schema.with(l.methodsOf(file))
	}
	return schema, nil
}

// standardService matches the services that gRPC itself defines. A store may have its own in the package grpc.
var standardService = regexp.MustCompile(`^grpc\.(reflection|health|channelz)\.v1`)

// fetch keeps the files in a reply, and returns the name of the first, which is the one that was asked for.
func (r reflection) fetch(ctx context.Context, question protowire.Number, text string) (name string, err error) {
	files, err := r.ask(ctx, question, text, filesInReply)
	if err != nil {
		return "", err
	}
	if len(files) == 0 {
		return "", fmt.Errorf("reflection: the server has no file for %s", text)
	}

	for _, encoded := range slices.Backward(files) {
		file := new(descriptorpb.FileDescriptorProto)
		if err := proto.Unmarshal(encoded, file); err != nil {
			return "", fmt.Errorf("reflection: %w", plain(err))
		}
		name = file.GetName()
		r.files[name] = file
	}
	return name, nil
}

// ask returns the list in a field of the reply. The method is a stream, but one with a single request is a unary call on the wire.
func (r reflection) ask(ctx context.Context, question protowire.Number, text string, answer protowire.Number) (list [][]byte, err error) {
	request := protowire.AppendString(protowire.AppendTag(nil, question, protowire.BytesType), text)
	reply, err := r.server.exchange(ctx, "/grpc.reflection."+r.version+".ServerReflection/ServerReflectionInfo", request)
	switch {
	case err != nil:
		return nil, err
	case reply.Code == Unimplemented:
		return nil, ErrNoReflection
	case reply.Code != OK:
		return nil, fmt.Errorf("reflection: status %v %s", reply.Code, reply.Text)
	}

	for _, message := range valuesAt(reply.Text, answer) {
		list = append(list, valuesAt(message, 1)...)
	}
	return list, nil
}

// valuesAt returns the strings or messages in a field of a message.
func valuesAt(message []byte, field protowire.Number) (values [][]byte) {
	for {
		number, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			return values
		}
		if number == field && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):length])
			values = append(values, value)
		}
		message = message[length:]
	}
}

// reflectedFiles is the source of a server's files for one call of Reflect.
type reflectedFiles struct {
	reflection
	ctx context.Context
}

func (r reflectedFiles) read(name string) (parser.Result, error) {
	return parser.ResultWithoutAST(proto.CloneOf(r.files[name])), nil // a linker changes what it reads
}

func (r reflectedFiles) locate(name, _ string) []candidate {
	if r.files[name] == nil { // a server need not send the imports with a file
		var err error
		if name, err = r.fetch(r.ctx, fileByName, name); err != nil {
			return nil // Find reports a method that needs it
		}
	}
	return []candidate{{path: name, isExact: true}}
}

func (reflectedFiles) identity(name string) string { return name }

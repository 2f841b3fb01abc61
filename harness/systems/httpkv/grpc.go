package httpkv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/reflect/protoreflect"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/internal/harness/grpc"
	"raftlab/linearizability"
)

// GRPC makes unary gRPC calls, without TLS, the transport of a System. A request is then a method and a message in protobuf's JSON form,
// and so is StatusPath:
//
//	linearizability.Put: `KV/Put {"key":"{key}","value":"{value64}","client_id":{client},"seq":{id}}`,
//
// An item of Replies begins with the name of a status code, as in NOT_FOUND or `OK "found":false`. The body of an OK is the message in
// JSON without spaces, with the field names of the .proto file and with its zero values. That of any other code is the error's text.
type GRPC struct {
	Protos []string // the paths of .proto files; without any, the adapter uses the server's reflection

	reading sync.Once
	schema  grpc.Schema
	err     error

	reflected atomic.Pointer[grpc.Schema] // the latest answer of a server

	methods     sync.Map    // request, with its placeholders -> grpc.Method
	hasShortIDs atomic.Bool // {id} or {client} stands in a field of 32 bits
}

// protocol returns the name of the field in a compose file.
func (s *System) protocol() string {
	if s.GRPC != nil {
		return "grpc"
	}
	return "http"
}

func (g *GRPC) files() (grpc.Schema, error) {
	g.reading.Do(func() { g.schema, g.err = grpc.ReadFiles(g.Protos...) })
	return g.schema, g.err
}

func (s *System) server(endpoint string, header http.Header) grpc.Server {
	header.Del("Content-Type")
	header.Del("Connection")
	return grpc.Server{Dial: s.DialContext, Address: endpoint, Metadata: header}
}

// schemaAt returns the methods in the .proto files, or else those of the server at an endpoint.
func (s *System) schemaAt(ctx context.Context, endpoint string) (grpc.Schema, error) {
	if len(s.GRPC.Protos) > 0 {
		return s.GRPC.files()
	}

	schema, err := s.server(endpoint, s.header(request{})).Reflect(ctx)
	if errors.Is(err, grpc.ErrNoReflection) {
		return nil, misfit{s.wrong("proto", "%v, so list its .proto files, as in proto: [proto/kv.proto]", err)}
	}
	if err == nil {
		s.GRPC.reflected.Store(&schema)
	}
	return schema, err
}

// GRPCMethod returns the method with a path such as /raft.Raft/RequestVote, or nil if neither the .proto files nor reflection have
// described it. The lab names the fields in the messages between nodes with it.
func (s *System) GRPCMethod(path string) protoreflect.MethodDescriptor {
	if s.GRPC == nil {
		return nil
	}
	if reflected := s.GRPC.reflected.Load(); reflected != nil {
		return reflected.AtPath(path)
	}

	schema, _ := s.GRPC.files() // Validate reports an error
	return schema.AtPath(path)
}

// misfit is an error in the description that no wait will change.
type misfit struct{ error }

func (m misfit) Unwrap() error { return m.error }

// method returns the method of a request whose placeholders are not filled yet.
func (s *System) method(ctx context.Context, endpoint string, form request) (grpc.Method, error) {
	if known, isKnown := s.GRPC.methods.Load(form); isKnown {
		return known.(grpc.Method), nil
	}

	schema, err := s.schemaAt(ctx, endpoint)
	if err != nil {
		return grpc.Method{}, err
	}
	m, err := schema.Find(form.method)
	if err == nil {
		err = s.GRPC.checkMessage(m, form)
	}
	if err != nil {
		return grpc.Method{}, misfit{s.wrong(s.fieldOf(form), "%v", err)}
	}

	s.GRPC.methods.Store(form, m)
	return m, nil
}

// knownMethod returns the method of an operation that has been sent.
func (s *System) knownMethod(kind linearizability.Kind) (_ grpc.Method, isKnown bool) {
	if s.GRPC == nil {
		return grpc.Method{}, false
	}

	known, isKnown := s.GRPC.methods.Load(s.formOf(kind))
	m, _ := known.(grpc.Method)
	return m, isKnown
}

// shortIDMax leaves a field of 32 bits room for as many requests again.
const shortIDMax = 1 << 30

// checkMessage returns an error unless a request is a message of its method. The texts of the example are no valid Base64.
func (g *GRPC) checkMessage(m grpc.Method, form request) error {
	encode := func(id int64) error {
		text, number := "a text.", strconv.FormatInt(id, 10)
		pairs := []string{"{key}", text, "{value}", text, "{expect}", text, "{id}", number, "{client}", number}
		_, err := m.Encode(form.fill(append(pairs, valuesOf(stranger)...)...).body)
		return err
	}

	if err := encode(shortIDMax); err != nil {
		return err
	}
	if encode(1<<53) != nil {
		g.hasShortIDs.Store(true)
	}
	return nil
}

// forms returns each request of the description, by its field.
func (s *System) forms() map[string][]request {
	forms := map[string][]request{}
	add := func(field, lines string) {
		for _, line := range requestsOf(lines) {
			if line != "" {
				forms[field] = append(forms[field], parseRequest(line))
			}
		}
	}

	for kind, line := range s.Requests {
		add(string(kind), line)
	}
	for task, lines := range s.Tasks {
		add(string(task), lines)
	}
	add("status", s.StatusPath)
	add("register", s.Register)
	return forms
}

func (s *System) fieldOf(form request) string {
	forms := s.forms()
	for _, field := range slices.Sorted(maps.Keys(forms)) {
		if slices.Contains(forms[field], form) {
			return field
		}
	}
	return "grpc"
}

// findMethods returns the first mistake in the requests that go to the port for clients, or in the fields that are read from their replies.
func (s *System) findMethods(ctx context.Context, endpoint string) error {
	forms := s.forms()
	if len(s.StatusPorts) > 0 && len(s.GRPC.Protos) == 0 {
		delete(forms, "status")
	}

	methods := map[string][]grpc.Method{}
	for _, field := range slices.Sorted(maps.Keys(forms)) {
		for _, form := range forms[field] {
			m, err := s.method(ctx, endpoint, form)
			if err != nil {
				return err
			}
			methods[field] = append(methods[field], m)
		}
	}

	if err := s.checkPathNames(methods); err != nil {
		return misfit{err}
	}
	return nil
}

var (
	leadingNames = regexp.MustCompile(`^\w+(\.\w+)*`) // of a path
	nameInText   = regexp.MustCompile(`"(\w+)":`)
)

// checkPathNames takes the methods by the fields of their requests.
func (s *System) checkPathNames(methods map[string][]grpc.Method) error {
	paths := map[string][]namedPath{
		"get": {{"value", s.Paths.Value}}, "status": s.Paths.ofStatus(), "member": {{"voter", s.Paths.Voter}},
		"register": {{"client-id", s.Paths.ClientID}},
	}
	for _, field := range slices.Sorted(maps.Keys(paths)) {
		for _, p := range paths[field] {
			names := leadingNames.FindString(p.path)
			if names == "" || methods[field] == nil {
				continue
			}
			err := methods[field][0].CheckPath(strings.Split(names, "."))
			if err != nil && p.name == "value" { // a trial finds the value again
				return &Incomplete{Lines: []Line{{Field: p.name}}, Notes: []string{err.Error()}, cause: s.wrong(p.name, "%v", err)}
			} else if err != nil {
				return s.wrong(p.name, "%v", err)
			}
		}
	}
	return nil
}

// checkItemNames looks at texts such as "found":false. It allows the fields of all replies in the files, so that a user can delete
// a request and keep its items.
func (s *System) checkItemNames(schema grpc.Schema) error {
	gone := Incomplete{store: s}
	for _, it := range s.interpreter().items {
		for _, name := range nameInText.FindAllStringSubmatch(it.written, -1) {
			err := schema.CheckName(name[1])
			if err == nil || !it.status.isPositive() {
				continue
			}
			if !it.meaning.isLearnable() {
				return s.wrong(string(it.meaning), "%v", err)
			}

			gone.remove(it)
			gone.Notes = append(gone.Notes, fmt.Sprintf("%s was removed, because %v", it, err))
			gone.cause = cmp.Or(gone.cause, s.wrong(string(it.meaning), "%v", err))
		}
	}
	return gone.orNil()
}

// checkGRPC compares the requests with the .proto files. With reflection, only a trial can do that.
func (s *System) checkGRPC() error {
	switch {
	case s.GRPC == nil:
		return nil
	case s.Replies == nil || s.ReadyPath != "" || s.Vary != nil || s.Complete != nil:
		return fmt.Errorf("%s: GRPC needs Replies, and excludes ReadyPath, Vary and Complete", s.Name())
	case len(s.GRPC.Protos) == 0:
		return nil
	}

	schema, err := s.GRPC.files()
	if err != nil {
		return s.wrong("proto", "%v", err)
	}
	return cmp.Or(s.findMethods(context.Background(), ""), s.checkItemNames(schema))
}

// call sends a request once, with the values of its placeholders. If the node may have received it, an error wraps attempt.ErrNoReply.
func (s *System) call(ctx context.Context, endpoint string, form, filled request, header http.Header) (*reply, error) {
	m, err := s.method(ctx, endpoint, form)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", linearizability.NothingSent, err)
	}

	got, err := s.server(endpoint, header).Call(ctx, m, filled.body)
	if err != nil {
		return nil, err
	}
	return &reply{codeOf(got.Code), got.Text}, nil
}

// call is execute for gRPC, which has no redirects.
func (c *client) call(ctx context.Context, endpoint string, op linearizability.Operation) (linearizability.Result, *reply) {
	s := c.system
	form := s.formOf(op.Kind)
	if _, err := s.method(ctx, endpoint, form); err != nil { // it decides how long the IDs may be
		return attempt.Failed("%s: %v", linearizability.NothingSent, err), nil
	}

	r, header := c.requestFor(op)
	got, err := s.call(ctx, endpoint, form, r, header)
	if errors.Is(err, attempt.ErrNoReply) {
		return attempt.Lost(op.Kind)("%v", err), nil
	} else if err != nil {
		return attempt.Failed("%v", err), nil
	}
	return c.interpret(op, r, *got), got
}

// findMethods is the first step of a trial. It asks the first node that answers.
func (t *trial) findMethods(ctx context.Context) error {
	if t.store.GRPC == nil {
		return nil
	}
	return t.atAnyNode(ctx, t.store.findMethods)
}

// atAnyNode returns nil at the first success, and a misfit at once.
func (t *trial) atAnyNode(ctx context.Context, try func(ctx context.Context, endpoint string) error) (err error) {
	for _, node := range t.nodes {
		err = tryAt(ctx, t.cluster, node, try)
		if err == nil || errors.As(err, new(misfit)) {
			return err
		}
	}
	return fmt.Errorf("%w · %v", ErrNotServed, err)
}

func tryAt(ctx context.Context, c harness.Cluster, node string, try func(ctx context.Context, endpoint string) error) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()

	endpoint, err := c.Endpoint(ctx, node)
	if err != nil {
		return err
	}
	return try(ctx, endpoint)
}

package grpc

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	protolinker "github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/protoutil"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"raftlab/internal/sets"

	// These are the other well-known types, which a .proto file imports from protoc.
	_ "google.golang.org/protobuf/types/known/anypb"
	_ "google.golang.org/protobuf/types/known/apipb"
	_ "google.golang.org/protobuf/types/known/durationpb"
	_ "google.golang.org/protobuf/types/known/fieldmaskpb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
	_ "google.golang.org/protobuf/types/known/wrapperspb"
)

// source has .proto files: a project, or a server with reflection.
type source interface {
	read(path string) (parser.Result, error)
	locate(name, importer string) []candidate // the best one first
	identity(path string) string
}

// candidate is a file that an import may mean.
type candidate struct {
	path    string
	isExact bool // the path ends in the whole name of the import
}

// linker gives a file and its imports to protocompile's linker, which resolves names as protoc does. Unlike protoc, it goes on without
// an import that it can't find, because most of those only define options, as google/api/annotations.proto does.
type linker struct {
	source  source
	symbols protolinker.Symbols

	linked   map[string]protolinker.File // by identity
	imported map[string]protolinker.File // by the name in an import, which means one file throughout
	open     []string                    // the identities of the files whose imports are being linked

	missing       map[string][]string              // by path: the imports that no file matches exactly, also those behind a public import
	missingPublic map[string][]string              // those among them that the file passes on to its importers
	unknownTypes  map[protoreflect.FullName]string // by field
}

func newLinker(s source) *linker {
	return &linker{
		source: s, linked: map[string]protolinker.File{}, imported: map[string]protolinker.File{},
		missing: map[string][]string{}, missingPublic: map[string][]string{}, unknownTypes: map[protoreflect.FullName]string{},
	}
}

func (l *linker) link(path string) (protolinker.File, error) {
	identity := l.source.identity(path)
	if file, isLinked := l.linked[identity]; isLinked {
		return file, nil
	}
	l.open = append(l.open, identity)
	defer func() { l.open = l.open[:len(l.open)-1] }()

	parsed, err := l.source.read(path)
	if err != nil {
		return nil, err
	}
	removeExtensions(parsed.FileDescriptorProto().ProtoReflect())
	imports, err := l.linkImports(parsed.FileDescriptorProto())
	if err != nil {
		return nil, err
	}

	// With this handler, Link goes on after an unknown type, and returns the file.
	var firstErr error
	handler := reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		firstErr = cmp.Or(firstErr, error(err))
		return nil
	}, nil))
	file, err := protolinker.Link(parsed, imports, &l.symbols, handler)
	mayLackImport := file != nil && len(l.missing[path]) > 0
	if err != nil && !mayLackImport {
		return nil, cmp.Or(firstErr, err)
	}

	l.linked[identity] = file
	return file, walk.Descriptors(file, l.noteUnknownType)
}

// removeExtensions removes the extensions and custom options below a part of a file. No call needs them, and their imports are often missing.
func removeExtensions(part protoreflect.Message) {
	for field, value := range part.Range {
		switch {
		case field.Name() == "extension" || field.Name() == "uninterpreted_option":
			part.Clear(field)
		case field.Message() == nil || field.IsMap():
		case field.IsList():
			for i := range value.List().Len() {
				removeExtensions(value.List().Get(i).Message())
			}
		default:
			removeExtensions(value.Message())
		}
	}
}

// linkImports replaces each import of a file by the path under which it is linked, and removes those that don't exist.
func (l *linker) linkImports(file *descriptorpb.FileDescriptorProto) (imports protolinker.Files, err error) {
	path, names, public := file.GetName(), file.Dependency, file.PublicDependency
	file.Dependency, file.PublicDependency, file.WeakDependency = nil, nil, nil

	for i, name := range names {
		imported, isExact, err := l.linkImport(name, path)
		if err != nil {
			return nil, err
		}
		isPublic := slices.Contains(public, int32(i))

		var missing []string
		if !isExact {
			missing = append(missing, name)
		}
		if imported != nil {
			missing = append(missing, l.missingPublic[imported.Path()]...)
			if isPublic {
				file.PublicDependency = append(file.PublicDependency, int32(len(file.Dependency)))
			}
			file.Dependency = append(file.Dependency, imported.Path())
			imports = append(imports, imported)
		}

		l.missing[path] = sets.Union(l.missing[path], missing)
		if isPublic {
			l.missingPublic[path] = sets.Union(l.missingPublic[path], missing)
		}
	}
	return imports, nil
}

// linkImport returns nil for a file that doesn't exist.
func (l *linker) linkImport(name, importer string) (_ protolinker.File, isExact bool, err error) {
	if file, err := protoregistry.GlobalFiles.FindFileByPath(name); err == nil && strings.HasPrefix(name, "google/protobuf/") {
		wellKnown, err := protolinker.NewFileRecursive(file)
		return wellKnown, true, err
	}
	if file, isImported := l.imported[name]; isImported {
		return file, true, nil
	}

	var cycle error
	for _, c := range l.source.locate(name, importer) {
		if slices.Contains(l.open, l.source.identity(c.path)) { // as when v2/kv.proto imports the kv.proto above it
			if c.isExact {
				cycle = fmt.Errorf("%s imports itself", c.path)
			}
			continue
		}

		file, err := l.link(c.path)
		switch {
		case err != nil && !c.isExact: // it may be an unrelated file
			continue
		case err != nil:
			return nil, false, err
		case c.isExact:
			l.imported[name] = file
		}
		return file, c.isExact, nil
	}
	return nil, false, cycle
}

// noteUnknownType turns a field whose type is unknown into bytes, so that every descriptor is safe to use.
func (l *linker) noteUnknownType(d protoreflect.Descriptor) error {
	field, isField := d.(protoreflect.FieldDescriptor)
	if !isField || field.Message() != nil || field.Enum() != nil {
		return nil
	}

	if declared := protoutil.ProtoFromFieldDescriptor(field); declared.GetTypeName() != "" {
		l.unknownTypes[field.FullName()] = declared.GetTypeName()
		declared.Type, declared.TypeName = descriptorpb.FieldDescriptorProto_TYPE_BYTES.Enum(), nil
	}
	return nil
}

// methodsOf returns the methods of a linked file.
func (l *linker) methodsOf(file protoreflect.FileDescriptor) (methods []Method) {
	for i := range file.Services().Len() {
		service := file.Services().Get(i)
		for j := range service.Methods().Len() {
			m := service.Methods().Get(j)
			incomplete := l.checkTypes(m)
			if m.Input() == nil || m.Output() == nil {
				m = methodWithoutTypes{m}
			}
			methods = append(methods, Method{m, incomplete})
		}
	}
	return methods
}

// checkTypes returns an error if the request or the reply of a method needs an unknown type.
func (l *linker) checkTypes(m protoreflect.MethodDescriptor) error {
	unknown := func(name string, user protoreflect.Descriptor) error {
		path := user.ParentFile().Path()
		return fmt.Errorf("%s: %s needs the unknown type %s; these imports were not found, so list their files too: %s",
			path, Method{MethodDescriptor: m}.shortName(), name, strings.Join(l.missing[path], ", "))
	}

	if m.Input() == nil {
		return unknown(protoutil.ProtoFromMethodDescriptor(m).GetInputType(), m)
	}
	if m.Output() == nil {
		return unknown(protoutil.ProtoFromMethodDescriptor(m).GetOutputType(), m)
	}

	seen := map[protoreflect.FullName]bool{}
	for _, field := range slices.Concat(fieldsBelow(m.Input(), seen), fieldsBelow(m.Output(), seen)) {
		if name, isUnknown := l.unknownTypes[field.FullName()]; isUnknown {
			return unknown(name, field)
		}
	}
	return nil
}

// methodWithoutTypes is a method whose request or reply is of an unknown type. It shows both as empty.
type methodWithoutTypes struct{ protoreflect.MethodDescriptor }

func (methodWithoutTypes) Input() protoreflect.MessageDescriptor {
	return new(emptypb.Empty).ProtoReflect().Descriptor()
}

func (m methodWithoutTypes) Output() protoreflect.MessageDescriptor { return m.Input() }

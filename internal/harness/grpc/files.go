package grpc

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	// These are the well-known types, which a .proto file imports from protoc.
	_ "google.golang.org/protobuf/types/known/anypb"
	_ "google.golang.org/protobuf/types/known/durationpb"
	_ "google.golang.org/protobuf/types/known/emptypb"
	_ "google.golang.org/protobuf/types/known/fieldmaskpb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
	_ "google.golang.org/protobuf/types/known/wrapperspb"
)

// ReadFiles returns the methods in .proto files. It looks for an import in the directory of the importing file, in each one above it,
// and among the listed files. An import may be missing if it only defines options, as google/api/annotations.proto does.
func ReadFiles(paths ...string) (Schema, error) {
	var schema Schema
	for _, path := range paths {
		l := linker{read: parseFile, locate: func(name, importer string) string { return locate(name, importer, paths) }}
		file, err := l.link(filepath.Clean(path))
		if err != nil {
			return nil, err
		}
		schema = schema.with(file)
	}

	if len(schema) == 0 {
		return nil, fmt.Errorf("%s: %w", strings.Join(paths, ", "), ErrNoService)
	}
	return schema, nil
}

// ErrNoService is the error of .proto files that are valid, but define no method.
var ErrNoService = errors.New("no service is defined there")

func parseFile(path string) (*descriptorpb.FileDescriptorProto, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, bytes.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, true, handler)
	if err != nil {
		return nil, err
	}
	_, err = options.InterpretUnlinkedOptions(parsed) // the standard ones, such as allow_alias
	return parsed.FileDescriptorProto(), err
}

// locate returns the path of an imported file, or an empty string.
func locate(name, importer string, listed []string) string {
	for dir := filepath.Dir(importer); ; dir = filepath.Join(dir, "..") {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return filepath.Join(dir, name)
		}
		if full, err := filepath.Abs(dir); err != nil || full == filepath.Dir(full) {
			break
		}
	}

	for _, path := range listed {
		if strings.HasSuffix("/"+filepath.ToSlash(path), "/"+name) {
			return filepath.Clean(path)
		}
	}
	return ""
}

// linker resolves the names of types in a file and its imports.
type linker struct {
	read   func(path string) (*descriptorpb.FileDescriptorProto, error)
	locate func(name, importer string) (path string)

	files protoregistry.Files
	open  []string // the files whose imports are being linked
}

func (l *linker) link(path string) (protoreflect.FileDescriptor, error) {
	if file, err := l.files.FindFileByPath(path); err == nil {
		return file, nil
	}
	if slices.Contains(l.open, path) {
		return nil, fmt.Errorf("%s imports itself", path)
	}
	l.open = append(l.open, path)
	defer func() { l.open = l.open[:len(l.open)-1] }()

	source, err := l.read(path)
	if err != nil {
		return nil, err
	}
	missing, err := l.linkImports(source)
	if err != nil {
		return nil, err
	}

	file, err := protodesc.NewFile(source, &l.files)
	if err == nil {
		err = l.files.RegisterFile(file)
	}
	if err != nil && len(missing) > 0 {
		return nil, fmt.Errorf("%s: %w; these imports were not found, so list their files too: %s", path, plain(err), strings.Join(missing, ", "))
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", path, plain(err))
	}
	return file, nil
}

// linkImports replaces each import of a file by the path under which it is linked. It removes and returns those that don't exist.
func (l *linker) linkImports(source *descriptorpb.FileDescriptorProto) (missing []string, err error) {
	names, public := source.Dependency, source.PublicDependency
	source.Dependency, source.PublicDependency, source.WeakDependency = nil, nil, nil

	for i, name := range names {
		file, err := l.linkImport(name, source.GetName())
		if err != nil {
			return nil, err
		}
		if file == nil {
			missing = append(missing, name)
			continue
		}

		if slices.Contains(public, int32(i)) {
			source.PublicDependency = append(source.PublicDependency, int32(len(source.Dependency)))
		}
		source.Dependency = append(source.Dependency, file.Path())
	}

	source.Extension = nil // these define options
	return missing, nil
}

// linkImport returns nil for a file that doesn't exist.
func (l *linker) linkImport(name, importer string) (protoreflect.FileDescriptor, error) {
	if file, err := l.files.FindFileByPath(name); err == nil {
		return file, nil
	}
	if file, err := protoregistry.GlobalFiles.FindFileByPath(name); err == nil && strings.HasPrefix(name, "google/protobuf/") {
		return file, l.files.RegisterFile(file)
	}

	path := l.locate(name, importer)
	if path == "" {
		return nil, nil
	}
	return l.link(path)
}

package grpc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/types/descriptorpb"

	"raftlab/internal/text/plaintext"
)

// ReadFiles returns the methods in .proto files. An import may be missing: Find then refuses the methods whose request or reply needs it.
// If that leaves no method, ReadFiles returns the error itself.
func ReadFiles(paths ...string) (Schema, error) {
	var schema Schema
	for _, path := range paths {
		l := newLinker(listedFiles(paths))
		file, err := l.link(filepath.Clean(path))
		if err != nil {
			return nil, err
		}
		schema = schema.with(l.methodsOf(file))
	}

	if len(schema) == 0 {
		return nil, fmt.Errorf("%s: %w", strings.Join(paths, ", "), ErrNoService)
	}
	if !slices.ContainsFunc(schema, func(m Method) bool { return m.incomplete == nil }) {
		return nil, schema[0].incomplete
	}
	return schema, nil
}

// ErrNoService is the error of .proto files that are valid, but define no method.
var ErrNoService = errors.New("no service is defined there")

// listedFiles is the source of the .proto files that a user has listed, and of those around them.
type listedFiles []string

func (listedFiles) read(path string) (parser.Result, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	// protoc allows any encoding in comments, which package plaintext would refuse.
	text, err := io.ReadAll(io.LimitReader(file, plaintext.SettingsBytesMax+1))
	if err != nil {
		return nil, err
	}
	if len(text) > plaintext.SettingsBytesMax {
		return nil, fmt.Errorf("%s is larger than %d MiB, which is the limit", path, plaintext.SettingsBytesMax>>20)
	}

	edition := laterEdition.FindSubmatch(text)
	if edition != nil {
		text = asEdition2023(text)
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

	if edition != nil { // it decides which options exist
		parsed.FileDescriptorProto().Edition = new(descriptorpb.Edition(descriptorpb.Edition_value["EDITION_"+string(edition[2])]))
	}
	_, err = options.InterpretUnlinkedOptions(parsed) // the standard ones, such as json_name and features
	return parsed, err
}

// gap matches what may separate two tokens.
const gap = `(?:\s|//.*\n|/\*(?:[^*]|\*+[^*/])*\*+/)`

var (
	laterEdition = regexp.MustCompile(`^(\x{feff}?` + gap + `*edition` + gap + `*=` + gap + `*["'])(2024|2026)`)
	visibility   = regexp.MustCompile(`\b(export|local)` + gap + `+(?:message|enum)` + gap + `+\w+` + gap + `*\{`)
	optionImport = regexp.MustCompile(`\bimport` + gap + `+(option)\b`)
)

// asEdition2023 rewrites a file of edition 2024 or 2026, because protocompile's stable parser reads no later edition than 2023.
// These editions encode messages in the same way. Their new keywords only restrict what other files may use, so they become spaces,
// and errors keep their columns.
func asEdition2023(text []byte) []byte {
	text = laterEdition.ReplaceAll(text, []byte("${1}2023"))
	for _, match := range slices.Concat(visibility.FindAllSubmatchIndex(text, -1), optionImport.FindAllSubmatchIndex(text, -1)) {
		keyword := text[match[2]:match[3]]
		copy(keyword, bytes.Repeat([]byte(" "), len(keyword)))
	}
	return text
}

// locate stands in for protoc's include paths. It looks in the directory of the importing file, in each one above it, and among the
// listed files. An import may begin with the path of its module or repository, which a checkout lacks, so ever shorter ends of the name
// follow. Types are resolved by their full names, so an unrelated file that matches such an end defines none that is needed.
func (listed listedFiles) locate(name, importer string) (found []candidate) {
	dirs := []string{filepath.Dir(importer)}
	for full, _ := filepath.Abs(dirs[0]); full != filepath.Dir(full); full = filepath.Dir(full) {
		dirs = append(dirs, filepath.Join(dirs[len(dirs)-1], ".."))
	}

	for end := name; end != ""; _, end, _ = strings.Cut(end, "/") {
		for _, dir := range dirs {
			if info, err := os.Stat(filepath.Join(dir, end)); err == nil && !info.IsDir() {
				found = append(found, candidate{path: filepath.Join(dir, end), isExact: end == name})
			}
		}
		for _, path := range listed {
			if strings.HasSuffix("/"+filepath.ToSlash(path), "/"+end) {
				found = append(found, candidate{path: filepath.Clean(path), isExact: end == name})
			}
		}
	}
	return found
}

// identity is the same for all paths of one file.
func (listedFiles) identity(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	full, _ := filepath.Abs(path) // it fails only without a working directory, and then no file can be read
	return full
}

package initcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/harness/starter"
	"raftlab/internal/compose/folder"
)

// This file is init --protocol for a project that has a section already.

// replaceTemplate gives the section the client for o.protocol, if its present one has nothing that the user wrote. It returns true if the
// user must first adapt the new one.
func replaceTemplate(stdout io.Writer, f *folder.Folder, o options) (adapt bool, err error) {
	main := ""
	if pkg := f.Flags["go"]; pkg != "" {
		main, _ = filepath.Abs(filepath.Join(f.Dir, pkg)) // the compose file was read, so the working directory exists
	}
	services, err := servicesOf(f)
	if err != nil || len(services) == 0 {
		return false, exit.Usage("cannot read the services of %s: %v", f.File(), err)
	}
	node := services[max(0, slices.IndexFunc(services, func(s starter.Service) bool { return s.Build != "" }))]
	protos := findProtos(f.Dir, node)

	old, err := uneditedTemplate(f, protos)
	if err != nil {
		return false, err
	}

	p := starter.Unknown()
	if err := o.chooseClient(stdout, &p, main, protos); err != nil {
		return false, err
	}
	if p.Prepare != "" {
		p.GoClient = "./" + starter.Program + ".go"
	}
	steps := strings.Split(strings.TrimSpace(f.Prepare), " && ") // a block in YAML ends with a line break, which no && may follow
	forNodes := slices.DeleteFunc(steps, func(step string) bool { return step == starter.BuildClient })
	p.Prepare = strings.Join(slices.DeleteFunc(append(forNodes, p.Prepare), func(step string) bool { return step == "" }), " && ")

	if err := p.ReplaceClient(f.File(), o.clientField(p)); err != nil {
		return false, exit.Usage("--protocol: %w", err)
	}
	fmt.Fprintf(stdout, "changed the client in %s, because its template had no edits\n", f.File())
	if old != "" {
		if err := os.Remove(old); err != nil {
			return false, err
		}
	}
	return completeClient(stdout, f, p, o)
}

// uneditedTemplate returns the source of the client program, or an empty string if there is none. It returns an error if the client is the
// user's work.
func uneditedTemplate(f *folder.Folder, protos protoFiles) (path string, err error) {
	const refusal = "--protocol has no effect on an existing client"
	byField := exit.Usage("%s; to discard it, replace the field client, http or grpc in %s with the line client: %s",
		refusal, f.File(), starter.Program)

	if f.HTTP != nil {
		values := map[string]string{}
		for name := range f.HTTP.Fields {
			values[name] = f.HTTP.Text(name)
		}
		if !starter.IsTemplate(values, protos.paths) {
			return "", byField
		}
		return "", nil
	}
	if f.Application() {
		return "", exit.Usage("--protocol has no effect, because the x-raftlab section of %s describes an application; "+
			"to test a cluster, delete the section and pass --nodes too", f.File())
	}

	language, isInits := map[string]string{starter.Program: "go", starter.Program + ".py": "python"}[f.Flags["client"]]
	if !isInits {
		return "", byField
	}
	written := map[string]string{"functions": "get,put"}
	if language == "go" {
		written["go-client"] = "./" + starter.Program + ".go"
	}
	for _, name := range []string{"functions", "go-client"} {
		if value := f.Flags[name]; value != "" && value != written[name] {
			return "", exit.Usage("%s; to get a new template, first delete the line %s: %s from %s", refusal, name, value, f.File())
		}
	}

	path = templatePath(f, language)
	source, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err == nil && !isTemplate(source, language):
		return "", exit.Usage("%s; to keep %s, omit the flag, and to get a new template, first delete or rename that file", refusal, path)
	}
	return path, err
}

// isTemplate reports whether init writes this client for some protocol.
func isTemplate(source []byte, language string) bool {
	source = bytes.ReplaceAll(source, []byte("\r\n"), []byte("\n"))
	for _, example := range []string{templates[language], libraryTemplate(templates[language])} {
		for _, protocol := range protocols {
			written, err := clientText(example, func(template []byte) []byte { return withExamplesFor(protocol, template) })
			if err == nil && bytes.Equal(source, written) {
				return true
			}
		}
	}
	return false
}

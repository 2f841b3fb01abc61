package initcmd

import (
	"bytes"
	"fmt"
	gobuild "go/build"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/harness/examples/clients"
	"raftlab/harness/starter"
)

// protocols has the values of --protocol. The first two have a field of their own, and all but the first a client in libraryFolder.
var protocols = []string{"http", "grpc", "net/rpc", "resp", "own"}

// libraryFolder has the templates in which the user calls the library of the store.
const libraryFolder = "library"

// libraryTemplate returns the template of that folder in the language of another one.
func libraryTemplate(other string) string { return path.Join(libraryFolder, "client"+path.Ext(other)) }

const libraryAdvice = "implement connect, get and put with your store's client library; status, command, del and cas are optional"

func (o options) usesLibrary() bool {
	return o.protocol != "" && o.protocol != "http" && !o.describesGRPC()
}

func (o options) describesGRPC() bool { return o.protocol == "grpc" && !o.hasLanguage }

func (o options) checkProtocol() error {
	switch {
	case o.protocol != "" && !slices.Contains(protocols, o.protocol):
		return exit.Usage("unknown --protocol %q; use %s", o.protocol, strings.Join(protocols, ", "))
	case o.protocol == "net/rpc" && o.hasLanguage && o.language != "go":
		return exit.Usage("--protocol %s has no client in %s; use --language go", o.protocol, o.language)
	}
	return nil
}

// chooseClient selects the template, or the field http or grpc. It completes the options from the .proto files, and for a store in Go
// from the source of the package `main`.
func (o *options) chooseClient(stdout io.Writer, p *starter.Proposal, main string, protos protoFiles) error {
	if o.protocol == "" && protos.isStore && !p.Known {
		o.protocol = "grpc"
		fmt.Fprintf(stdout, "found   a key-value service in %s; if clients use another protocol than gRPC, pass --protocol\n",
			strings.Join(protos.paths, ", "))
	}

	mayBeGo := !o.hasLanguage || o.language == "go"
	if o.protocol == "" && main != "" && mayBeGo && !p.Known {
		o.protocol = protocolOf(main)
		if o.protocol != "" && o.protocol != "http" {
			fmt.Fprintf(stdout, "found   a %s server in the source; if clients use another protocol, pass --protocol\n", o.protocol)
		}
	}

	if o.protocol == "" && protos.mayBeStore && !o.hasLanguage && !p.Known {
		o.protocol = "grpc"
		fmt.Fprintln(stdout, "found   a service in an invalid .proto file; if clients use another protocol than gRPC, pass --protocol")
	}

	if o.describesGRPC() {
		for _, err := range protos.invalid {
			fmt.Fprintf(stdout, "review  %v; if clients need this file, fix it and check that proto lists it\n", err)
		}
		p.DescribeGRPC(protos.paths)
		return nil
	}

	speaksHTTP := o.protocol == "http" || o.protocol == "" && p.SpeaksHTTP()
	if speaksHTTP && !o.hasLanguage {
		p.Describe()
		return nil
	}

	prefersGo := o.usesLibrary() && main != "" || o.protocol == "net/rpc" || len(o.commands) > 0
	if prefersGo && !o.hasLanguage {
		o.language = "go"
	}
	if err := p.Write(o.language); err != nil {
		return exit.Usage("--language: %w", err)
	}

	if o.usesLibrary() {
		p.Client = libraryTemplate(p.Client)
		p.UsesLibrary = true
		p.Known = false
	} else if o.protocol == "http" && o.language == "python" && p.Client != "client.py" {
		p.Client = "client.py"
		p.Known = false
	}
	return nil
}

// servers maps each protocol to a pattern for the Go source that serves it. HTTP comes first, because nodes with an HTTP API often use RPC
// among themselves.
var servers = []struct {
	protocol string
	call     *regexp.Regexp
}{
	{"http", regexp.MustCompile(`\.(Handle(Func)?|GET|PUT|POST|Get|Put|Post)\("[A-Z ]*/("|[^"]*(kv|key|get|put|set|store))`)},
	{"resp", regexp.MustCompile(`\bredcon\.`)},
	{"grpc", regexp.MustCompile(`\bgrpc\.(NewServer\(|ServiceDesc\{)`)}, // the generated code tells if a framework makes the server
	{"net/rpc", regexp.MustCompile(`"net/rpc"`)},
}

// protocolOf guesses the client protocol from the source of a main package. It returns an empty string if no pattern matches.
func protocolOf(main string) string {
	source := ownSource(main)
	for _, s := range servers {
		if s.call.Match(source) {
			return s.protocol
		}
	}
	return ""
}

var modulePath = regexp.MustCompile(`(?m)^module\s+"?([^"\s]+)`)

// ownSource returns the files of a main package, and of the packages of its module that it needs. It leaves out what it cannot read.
func ownSource(main string) (source []byte) {
	root := moduleOf(main)
	goMod, _ := os.ReadFile(filepath.Join(root, "go.mod"))
	module := modulePath.FindSubmatch(goMod)
	if module == nil {
		return nil
	}

	dirs := []string{main}
	for i := 0; i < len(dirs); i++ {
		pkg, _ := gobuild.ImportDir(dirs[i], 0)
		for _, name := range pkg.GoFiles {
			text, _ := os.ReadFile(filepath.Join(dirs[i], name))
			source = append(source, text...)
		}
		for _, imported := range pkg.Imports {
			below, isOwn := strings.CutPrefix(imported, string(module[1]))
			dir := filepath.Join(root, below)
			if isOwn && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return source
}

// exampleLine matches a comment of a template that is only for one protocol.
var exampleLine = regexp.MustCompile(`^\s*(?://|#) (` + strings.Join(protocols, "|") + `): `)

// withExamplesFor removes the examples for other protocols from a template. For RESP, it completes the one in Go, because a Redis library
// would change the store's go.mod.
func withExamplesFor(protocol string, template []byte) (client []byte) {
	for line := range bytes.Lines(template) {
		example := exampleLine.FindSubmatch(line)
		if example == nil {
			client = append(client, line...)
		} else if string(example[1]) == protocol {
			client = append(client, bytes.Replace(line, []byte(protocol+": "), nil, 1)...)
		}
	}

	if protocol == "resp" && bytes.Contains(client, []byte("askRESP")) {
		file, _ := clients.Files.ReadFile(path.Join(libraryFolder, "resp.go")) // it is embedded
		_, functions, _ := bytes.Cut(file, []byte("\n)\n"))
		client = append(client, functions...)
	}
	return client
}

// Package commandlines writes a compose file for a store in Go, from the command line of each node. The lines may be those that start a
// cluster on one machine: each node gets a host of its own, and addresses on loopback get the name of the node that listens there.
package commandlines

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/compose/setting"
)

const (
	// WorkDir is the volume in which each node starts, so that its relative paths lead to a disk of the lab.
	WorkDir = "/data"
	// program is the file that Cluster.Prepare builds for the image.
	program = "raftlab-node"
)

// Cluster has the nodes n1, n2 and so on.
type Cluster struct {
	Package string   // the main package of all nodes, such as ./cmd/kv
	Doubts  []string // a sentence for each thing that the lines do not decide
	nodes   []*node
}

type node struct {
	name            string
	variables, args []string
	volumes         []string
	ports           []port
}

// Read takes lines such as "ID=1 go run ./cmd/kv --listen :8001". The words `go run` are optional, and the package is relative to dir.
func Read(dir string, lines []string) (*Cluster, error) {
	c := &Cluster{}
	for i, line := range lines {
		n := &node{name: fmt.Sprint("n", i+1), volumes: []string{WorkDir}}
		pkg, err := n.parse(line)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", line, err)
		}

		found, err := build.ImportDir(filepath.Join(dir, pkg), 0)
		if err != nil || !found.IsCommand() {
			return nil, fmt.Errorf("%q must start with the directory of a main package, such as ./cmd/server, but %s is not one", line, pkg)
		}
		if i > 0 && pkg != c.Package {
			return nil, fmt.Errorf("all nodes must run the same package, but got %s and %s", c.Package, pkg)
		}

		c.Package = pkg
		c.nodes = append(c.nodes, n)
		c.mountPaths(dir, n)
	}

	if len(lines) == 1 {
		c.doubt("one --command defines one node; for a cluster, delete this file and repeat --command for each node")
	}
	c.separateHosts()
	return c, nil
}

// parse returns the package. Variables of the user's shell are not expanded, because they would not be the same in the next one.
func (n *node) parse(line string) (pkg string, err error) {
	var words []string
	for word, err := range syntax.NewParser().WordsSeq(strings.NewReader(line)) {
		if err != nil {
			return "", fmt.Errorf("%w; the line isn't run by a shell, so use only environment variables, the package and its arguments", err)
		}
		fields, err := expand.Fields(&expand.Config{NoUnset: true, ProcSubst: refuseProcess}, word)
		if err != nil {
			return "", err
		}
		words = append(words, fields...)
	}

	for len(words) > 0 && setting.IsVariable(words[0]) {
		n.variables = append(n.variables, words[0])
		words = words[1:]
	}
	if len(words) > 1 && words[0] == "go" && words[1] == "run" {
		words = words[2:]
	}
	switch {
	case len(words) == 0:
		return "", errors.New("the line names no package")
	case strings.HasPrefix(words[0], "-"):
		return "", fmt.Errorf("the package must come before %s; omit go run's flags", words[0])
	case path.IsAbs(words[0]):
		return "", errors.New("the package must be relative to the project directory, such as ./cmd/server")
	}

	n.args = words[1:]
	pkg = path.Clean(words[0])
	if path.Ext(pkg) == ".go" {
		pkg = path.Dir(pkg)
	}
	if pkg != "." && filepath.IsLocal(pkg) {
		pkg = "./" + pkg
	}
	return pkg, nil
}

func refuseProcess(*syntax.ProcSubst) (string, error) {
	return "", errors.New("the line isn't run by a shell, so use a file instead of process substitution")
}

// settingsFiles has the endings of the files that a node only reads. Any other file may be data of an earlier cluster.
var settingsFiles = []string{".json", ".yaml", ".yml", ".toml", ".conf", ".cfg", ".ini", ".txt", ".pem", ".crt", ".key"}

// mountPaths gives a node the files with settings that it names, and a volume for each absolute path.
func (c *Cluster) mountPaths(dir string, n *node) {
	for _, word := range slices.Concat(n.variables, n.args) {
		value := word[strings.Index(word, "=")+1:]
		volume := volumeFor(value)
		if volume != "" && !slices.Contains(n.volumes, volume) {
			n.volumes = append(n.volumes, volume)
			c.doubt("%s is an empty volume, because a command line mentions %s; edit volumes if that isn't a data directory", volume, value)
		}
		if !filepath.IsLocal(value) || !slices.Contains(settingsFiles, path.Ext(value)) {
			continue
		}

		text, err := os.ReadFile(filepath.Join(dir, value))
		if err != nil {
			continue
		}
		n.volumes = append(n.volumes, "./"+path.Clean(value)+":"+path.Join(WorkDir, value)+":ro")
		c.doubt("%s is mounted read-only; delete it from volumes if a node writes to it", value)
		if loopback.Match(text) {
			c.doubt("%s contains loopback addresses; use n1, n2 and so on as host names", value)
		}
	}
}

// volumeFor returns the directory that a path needs, or an empty string. A name with an extension is taken for a file.
func volumeFor(value string) string {
	dir := path.Clean(value)
	if path.Ext(dir) != "" {
		dir = path.Dir(dir)
	}

	contains := func(other string) bool { return strings.HasPrefix(dir+"/", other+"/") }
	if !path.IsAbs(dir) || dir == "/" || slices.ContainsFunc([]string{WorkDir, "/dev", "/proc", "/sys", "/etc"}, contains) {
		return ""
	}
	return dir
}

func (c *Cluster) doubt(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.Doubts, text) {
		c.Doubts = append(c.Doubts, text)
	}
}

// Names returns the names of the services.
func (c *Cluster) Names() (names []string) {
	for _, n := range c.nodes {
		names = append(names, n.name)
	}
	return names
}

// Prepare returns the shell command that builds the program for containers.
func (c *Cluster) Prepare() string {
	return "CGO_ENABLED=0 GOOS=linux go build -o " + program + " " + humanize.Quoted(c.Package)
}

// The Dockerfile is a file of its own, because docker-compose 1 refuses dockerfile_inline.
const (
	DockerfileName = "raftlab.Dockerfile"
	Dockerfile     = "FROM scratch\nCOPY " + program + " /\n"
)

const head = `x-node: &node
  build:
    context: .
    dockerfile: ` + DockerfileName + `
  entrypoint: [/` + program + `]
  working_dir: ` + WorkDir + `

services:
`

// ComposeFile returns the text of the file, without the section x-raftlab.
func (c *Cluster) ComposeFile() string {
	var b strings.Builder
	field := func(name string, words []string) {
		if len(words) > 0 {
			list, _ := json.Marshal(words) // cannot fail for strings
			fmt.Fprintf(&b, "    %s: %s\n", name, strings.ReplaceAll(string(list), "$", "$$"))
		}
	}

	b.WriteString(head)
	for _, n := range c.nodes {
		fmt.Fprintf(&b, "  %s:\n    <<: *node\n", n.name)
		field("command", n.args)
		field("environment", n.variables)
		field("expose", n.clientPorts())
		field("volumes", n.volumes)
	}
	return b.String()
}

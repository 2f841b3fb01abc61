// Package starter makes the first test of a user's own system: from a compose file it finds out which services are nodes, and which
// client program can use them. `raftlab init` writes both into the folder of the user.
package starter

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Service is a service of a compose project.
type Service struct {
	Name        string
	Image       string // empty if the service has only a Dockerfile
	Build       string // the context of its Dockerfile; empty if it has none
	Command     string
	Entrypoint  string
	Ports       []int // inside the container, published or exposed
	Environment map[string]string
	Hidden      []string // variables whose values are in other files, so that they are not in Environment
	DependsOn   []string // names of services
	Mounts      []string // files and directories of this machine
	Aliases     []string // other host names: the fields hostname and container_name
}

// Services returns the services of a compose file, in the order of the file.
func Services(text []byte) (all []Service, err error) {
	var file struct{ Services yaml.Node }
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	for i := 0; i+1 < len(file.Services.Content); i += 2 {
		s := Service{Name: file.Services.Content[i].Value, Environment: map[string]string{}}
		var found struct {
			Image, Hostname      string
			ContainerName        string `yaml:"container_name"`
			Command, Environment yaml.Node
			Entrypoint, Build    yaml.Node
			Volumes              []yaml.Node
			Ports, Expose        []yaml.Node
			DependsOn            yaml.Node `yaml:"depends_on"`
		}
		if err := file.Services.Content[i+1].Decode(&found); err != nil {
			return nil, fmt.Errorf("service %s: %w", s.Name, err)
		}
		s.Image, s.Command, s.Entrypoint = found.Image, strings.Join(words(&found.Command), " "), strings.Join(words(&found.Entrypoint), " ")
		s.Build = buildContext(&found.Build)
		s.Aliases = strings.Fields(found.Hostname + " " + found.ContainerName)
		for _, volume := range found.Volumes {
			source, _, _ := strings.Cut(volume.Value, ":")
			if volume.Kind == yaml.MappingNode {
				var long struct{ Source string }
				_ = volume.Decode(&long) // without a source, the volume is new
				source = long.Source
			}
			if filepath.IsAbs(source) { // in the resolved project, all paths are absolute
				s.Mounts = append(s.Mounts, source)
			}
		}
		for _, port := range slices.Concat(found.Expose, found.Ports) {
			if n := containerPort(&port); n != 0 && !slices.Contains(s.Ports, n) {
				s.Ports = append(s.Ports, n)
			}
		}
		for _, pair := range words(&found.Environment) {
			name, value, _ := strings.Cut(pair, "=")
			s.Environment[name] = value
		}
		for i, node := range found.DependsOn.Content {
			if found.DependsOn.Kind == yaml.SequenceNode || i%2 == 0 { // a list of names, or a mapping with conditions
				s.DependsOn = append(s.DependsOn, node.Value)
			}
		}
		all = append(all, s)
	}
	return all, nil
}

// words returns the elements of a list, the fields of a mapping as NAME=value, or a single text.
func words(node *yaml.Node) (all []string) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	switch node.Kind {
	case yaml.ScalarNode:
		return []string{node.Value}
	case yaml.SequenceNode:
		for _, element := range node.Content {
			all = append(all, element.Value)
		}
	case yaml.MappingNode:
		var pairs map[string]*string // also resolves the key <<, which merges another mapping
		if node.Decode(&pairs) == nil {
			for name, value := range pairs {
				if value != nil { // without a value, compose takes the variable of the user
					all = append(all, name+"="+*value)
				}
			}
		}
	}
	return all
}

// buildContext returns the directory in the field build, which is a path or a mapping.
func buildContext(node *yaml.Node) (dir string) {
	long := struct{ Context string }{"."}
	if node.IsZero() || node.Decode(&dir) == nil || node.Decode(&long) != nil {
		return dir
	}
	return long.Context
}

// containerPort returns the port inside the container of a port such as 127.0.0.1:8001:8000/tcp, or 0 for a range or a variable.
func containerPort(node *yaml.Node) int {
	text := node.Value
	if node.Kind == yaml.MappingNode {
		var long struct{ Target string }
		_ = node.Decode(&long) // without a target, the result is 0
		text = long.Target
	}
	text, _, _ = strings.Cut(text[strings.LastIndexByte(text, ':')+1:], "/")
	port, _ := strconv.Atoi(text)
	return port
}

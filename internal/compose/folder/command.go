package folder

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Command is a program and its arguments. As in the field healthcheck of a service, a string is a command of the shell, and a list needs no shell.
type Command []string

func (c *Command) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode && n.Value != "" {
		*c = Command{"/bin/sh", "-c", n.Value}
		return nil
	}
	if err := n.Decode((*[]string)(c)); err != nil || len(*c) == 0 {
		return fmt.Errorf("line %d: a command must be a shell string, or a list of a program and its arguments", n.Line)
	}
	return nil
}

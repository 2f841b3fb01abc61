package composefile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"
)

// script matches a shell that executes its argument. Further arguments would become $0 and $1 of this script.
var script = regexp.MustCompile(`(^|[ /])(a|ba|da|k|z)?sh( -\S+)* -[a-z]*c[a-z]* `)

// Override returns a compose file that gives services of a project more variables and arguments. Compose merges the field environment,
// but replaces the field command (https://docs.docker.com/reference/compose-file/merge/).
func Override(source Source, project *types.Project, services, variables, arguments []string) ([]byte, error) {
	changed := map[string]any{}
	for _, name := range services {
		service := project.Services[name]
		fields := map[string]any{"environment": literals(variables)}
		changed[name] = fields

		line := strings.Join(slices.Concat(service.Entrypoint, service.Command), " ")
		switch {
		case len(arguments) == 0:
		case line == "":
			return nil, fmt.Errorf("%s can't take the argument %s, which would replace its image's command; "+
				"copy that command into the service's command field", name, arguments[0])
		case script.MatchString(line):
			return nil, fmt.Errorf("%s can't take the argument %s, because its command is a shell script; "+
				"use an environment variable in the script", name, arguments[0])
		default:
			fields["command"] = literals(slices.Concat([]string(service.Command), arguments))
		}
	}

	file := map[string]any{"services": changed}
	version, err := Extension(source.Files[:1], "version")
	if err != nil {
		return nil, err
	}
	if version.Value != nil { // docker-compose 1 demands the same version in all files
		file["version"] = version.Value.Value
	}
	return yaml.Marshal(file)
}

// literals keeps compose from looking for variables in the words.
func literals(words []string) []string {
	escaped := []string{}
	for _, word := range words {
		escaped = append(escaped, strings.ReplaceAll(word, "$", "$$"))
	}
	return escaped
}

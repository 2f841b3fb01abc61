package composefile

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"
)

// keptAsWritten are the fields that AsWritten returns. Others may need a variable or another file.
var keptAsWritten = []string{"image", "build", "command", "entrypoint", "environment", "ports", "expose", "volumes", "depends_on",
	"hostname", "container_name"}

// AsWritten returns the services in the text of one file, in its order. It opens no other file, and replaces no variable, so the result
// has no secret that the text does not have. A command that is written as one string stays one word.
func AsWritten(text []byte) (all []types.ServiceConfig, err error) {
	var file struct{ Services yaml.Node }
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}

	for i := 0; i+1 < len(file.Services.Content); i += 2 {
		name := file.Services.Content[i].Value
		service, err := serviceAsWritten(name, file.Services.Content[i+1])
		if err != nil {
			return nil, fmt.Errorf("service %s: %w", name, err)
		}
		all = append(all, service)
	}
	return all, nil
}

func serviceAsWritten(name string, node *yaml.Node) (types.ServiceConfig, error) {
	fields := map[string]any{}
	if err := node.Decode(&fields); err != nil {
		return types.ServiceConfig{}, err
	}

	maps.DeleteFunc(fields, func(field string, value any) bool { return value == nil || !slices.Contains(keptAsWritten, field) })
	for _, field := range []string{"command", "entrypoint"} {
		if line, isText := fields[field].(string); isText {
			fields[field] = []any{line}
		}
	}
	for _, field := range []string{"ports", "volumes"} {
		if list, isList := fields[field].([]any); isList {
			fields[field] = withoutVariables(list, field == "ports")
		}
	}

	model := map[string]any{"services": map[string]any{name: fields}}
	details := types.ConfigDetails{ConfigFiles: []types.ConfigFile{{Filename: "the compose file", Content: []byte{}, Config: model}}}
	project, err := loader.LoadWithContext(context.Background(), details, func(o *loader.Options) {
		o.SetProjectName("written", true)
		o.SkipInterpolation = true
		o.SkipNormalization = true
		o.SkipConsistencyCheck = true
		o.SkipResolveEnvironment = true
		o.ResolvePaths = false
	})
	if err != nil {
		return types.ServiceConfig{}, err
	}
	return project.Services[name], nil
}

// withoutVariables removes the elements with a variable, which the loader cannot take apart. Of such a port, the part in the
// container stays.
func withoutVariables(list []any, ports bool) []any {
	kept := []any{}
	for _, element := range list {
		if text, isText := element.(string); isText && ports && strings.Contains(text, "$") {
			text = template.DefaultPattern.ReplaceAllString(text, "$$")
			element = text[strings.LastIndexByte(text, ':')+1:]
		}
		if !strings.Contains(fmt.Sprint(element), "$") {
			kept = append(kept, element)
		}
	}
	return kept
}

package folder

import (
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/composefile"
)

// This file explains the errors that come from a command in braces, such as {db: psql -c "select a, b"}.

const bracesAdvice = `YAML ends a command inside { } at a comma, a brace or ": ", even within the quotes of the shell; ` +
	"remove the braces, and write SERVICE: COMMAND on a line of its own, or the command below SERVICE: |"

// splitAtComma reports whether a comma has turned the rest of a command into a field without a value.
func splitAtComma(f composefile.Field) bool {
	return f.Value.Style&yaml.FlowStyle != 0 && len(f.Fields) > 1 && slices.ContainsFunc(f.Fields[1:], isNull)
}

// inBraces matches a line such as `name: {db: COMMAND}`. Such a command cannot contain ${X}, '{print $1}' or "Accept: x".
var inBraces = regexp.MustCompile(`^\s*[^#\s].*?: +\{.*\}`)

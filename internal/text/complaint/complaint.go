// Package complaint prepares the output of a failed command for an error.
package complaint

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/text/mask"
)

// legacyBuilder matches the notice with which each build begins if Docker lacks Buildx (cmd/docker/builder.go in docker/cli).
var legacyBuilder = regexp.MustCompile(`DEPRECATED: The legacy builder .*\n( +\S.*\n)*`)

// Of returns the output as one paragraph. The lab shows only the first paragraph of an error, but a command names the cause in its last.
func Of(output string) string {
	lines := strings.Split(legacyBuilder.ReplaceAllString(mask.Plain(output), ""), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.TrimSpace(line) == "" })
	return strings.TrimSpace(strings.Join(lines, "\n"))
}

package composefile

import (
	"fmt"
	"io"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/docker/cli/pkg/kvfile"
)

// The loader leaves `format: raw` of an env_file to its caller. Compose reads such a file with the parser of `docker run --env-file`
// (rawEnv in cmd/compose/compose.go).
func init() { dotenv.RegisterFormat("raw", readRaw) }

func readRaw(r io.Reader, file string, variables map[string]string, lookup func(string) (string, bool)) error {
	pairs, err := kvfile.ParseFromReader(r, lookup)
	if err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}

	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		variables[name] = value
	}
	return nil
}

package composefile

import (
	"os"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/text/mask"
)

// maskSecrets tells package mask the secrets of a project. Each backend loads the project before it starts a container.
func maskSecrets(p *types.Project) {
	maskVariables(p.Environment)

	for _, service := range p.AllServices() {
		maskVariables(service.Environment.ToMapping()) // the loader has added those of env_file
		if service.Build != nil {
			maskVariables(service.Build.Args.ToMapping())
		}

		mask.AddCommand(strings.Join(service.Entrypoint, " "))
		mask.AddCommand(strings.Join(service.Command, " "))
		if service.HealthCheck != nil {
			mask.AddCommand(strings.Join(service.HealthCheck.Test, " "))
		}
	}

	for _, secret := range p.Secrets {
		content := contentOf(secret, p.Environment)
		mask.Add(content)
		mask.AddPasswordsIn(content)
	}
}

// examined has the variables that package mask knows. A run reads its environment many times, and the patterns are slow.
var examined sync.Map

func maskVariables(variables types.Mapping) {
	for name, value := range variables {
		variable := [2]string{name, value}
		_, isKnown := examined.Load(variable)
		if !isKnown {
			mask.AddVariable(name, value)
			examined.Store(variable, true)
		}
	}
}

// secretBytesMax is the largest secret that Docker accepts: https://docs.docker.com/engine/swarm/secrets/
const secretBytesMax = 500 << 10

// contentOf returns an empty string for a secret that the lab cannot read. A named pipe would block it.
func contentOf(secret types.SecretConfig, variables types.Mapping) string {
	if secret.Environment != "" {
		return variables[secret.Environment]
	}

	info, err := os.Stat(secret.File)
	if err != nil || !info.Mode().IsRegular() || info.Size() > secretBytesMax {
		return ""
	}
	content, _ := os.ReadFile(secret.File)
	return string(content)
}

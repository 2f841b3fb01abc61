package composefile

import (
	"cmp"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// LooksLikeJob reports whether a service differs from the others in that it is not meant to be restarted.
func LooksLikeJob(project *types.Project, service types.ServiceConfig) bool {
	policy := restartPolicy(service)

	alike, needed := 0, false
	for _, other := range project.Services {
		if restartPolicy(other) == policy {
			alike++
		}
		if _, needs := other.DependsOn[service.Name]; needs { // the loader also counts links, network_mode and volumes_from
			needed = true
		}
	}

	minority := 2*alike < len(project.Services)
	if needed {
		return policy == types.RestartPolicyNo && minority
	}
	return policy == types.RestartPolicyNo && alike < len(project.Services) || policy == "" && minority
}

func restartPolicy(s types.ServiceConfig) string {
	if s.Deploy != nil && s.Deploy.RestartPolicy != nil {
		return strings.Replace(cmp.Or(s.Deploy.RestartPolicy.Condition, "any"), "none", types.RestartPolicyNo, 1)
	}
	return s.Restart
}

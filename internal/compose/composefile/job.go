package composefile

import "github.com/compose-spec/compose-go/v2/types"

// LooksLikeJob reports whether the file says that a service ends by itself: another one awaits its end, or it has `restart: "no"`. This
// policy says nothing if all services have it.
func LooksLikeJob(project *types.Project, service types.ServiceConfig) bool {
	for _, other := range project.Services {
		awaited := other.DependsOn[service.Name].Condition == types.ServiceConditionCompletedSuccessfully
		if awaited || neverRestarts(service) && !neverRestarts(other) {
			return true
		}
	}
	return false
}

func neverRestarts(s types.ServiceConfig) bool {
	if s.Deploy != nil && s.Deploy.RestartPolicy != nil {
		return s.Deploy.RestartPolicy.Condition == "none"
	}
	return s.Restart == types.RestartPolicyNo
}

package launch

import (
	"slices"
	"strconv"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/application"
)

// checkProbePorts refuses a probe that no port would get, before the project is built and started.
func checkProbePorts(probes []application.Probe, project *types.Project) error {
	for _, probe := range probes {
		service, exists := project.Services[probe.Service]
		fits := func(p types.ServicePortConfig) bool { return probe.Port == 0 || int(p.Target) == probe.Port }
		if !exists || slices.ContainsFunc(service.Ports, fits) {
			continue
		}

		for _, port := range service.Ports {
			if port.Published == strconv.Itoa(probe.Port) {
				return usage("--probe names %d, which is a host port; use the container port: %s:%d=%s",
					probe.Port, probe.Service, port.Target, probe.Path)
			}
		}
		return usage("the probe %s matches no published port of %s; use the container port", probe.Path, probe.Service)
	}
	return nil
}

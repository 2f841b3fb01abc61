package compose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// This file takes from a copy the rights with which a container changes the disks, the kernel or the clock of the machine.

// isOverMachine reports whether a capability acts outside of the namespaces of a container: see capabilities(7).
func isOverMachine(capability string) bool {
	name := strings.TrimPrefix(strings.ToUpper(capability), "CAP_")
	return slices.Contains([]string{"ALL", "SYS_MODULE", "SYS_RAWIO", "SYS_TIME"}, name)
}

// dropRights removes these rights from a service.
func dropRights(s object, config types.ServiceConfig) {
	for _, field := range []string{"privileged", "device_cgroup_rules", "cap_add"} {
		delete(s, field)
	}

	kept := slices.DeleteFunc(slices.Clone(config.CapAdd), isOverMachine)
	if len(kept) > 0 {
		s["cap_add"] = kept
	}
}

// droppedRights returns a limit for each right that a service does not get.
func droppedRights(project *types.Project) (limits []string) {
	for _, name := range project.ServiceNames() {
		config := project.Services[name]
		dropped := func(right string) {
			limits = append(limits, fmt.Sprintf("the copy of %s ran without `%s`", name, right))
		}

		if config.Privileged {
			dropped("privileged")
		}
		if len(config.DeviceCgroupRules) > 0 {
			dropped("device_cgroup_rules")
		}
		for _, capability := range config.CapAdd {
			if isOverMachine(capability) {
				dropped("cap_add: " + capability)
			}
		}
	}
	return limits
}

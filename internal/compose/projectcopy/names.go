package projectcopy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// This file has the host names that reach a service under Compose. A copy has other names for its containers and networks, so it must add
// these. Docker's name server knows each name also as NAME.NETWORK (ResolveName in libnetwork/sandbox.go).

// ServiceNames returns the names that all containers of a service have in one of its networks. It leaves out the bare alias of a link,
// which only the linking service knows.
func ServiceNames(project *types.Project, config types.ServiceConfig, network string) []string {
	names := []string{config.Name, config.ContainerName, config.Hostname}
	if settings := config.Networks[network]; settings != nil {
		names = append(names, settings.Aliases...)
	}

	var ofLinks []string
	for _, other := range project.Services {
		for _, link := range other.Links {
			if target, alias, _ := strings.Cut(link, ":"); target == config.Name {
				ofLinks = append(ofLinks, alias)
			}
		}
		for _, link := range other.ExternalLinks { // the copy has no such link, but it may name a container of the project
			target, alias, _ := strings.Cut(link, ":")
			if target == config.ContainerName || slices.Contains(defaultNames(project, config, 1), target) {
				names = append(names, alias)
			}
		}
	}

	names = slices.Concat(names, inNetwork(project, network, slices.Concat(names, ofLinks)))
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// ReplicaNames returns the names that only one container of a service has in one of its networks. The numbers begin at 1.
func ReplicaNames(project *types.Project, config types.ServiceConfig, network string, number int) []string {
	names := defaultNames(project, config, number)
	return slices.Concat(names, inNetwork(project, network, names))
}

// defaultNames returns the names that Compose and docker-compose 1 give to a container.
func defaultNames(project *types.Project, config types.ServiceConfig, number int) []string {
	if config.ContainerName != "" {
		return nil
	}
	parts := []string{project.Name, config.Name, strconv.Itoa(number)}
	return []string{strings.Join(parts, "-"), strings.Join(parts, "_")}
}

func inNetwork(project *types.Project, network string, names []string) (long []string) {
	for _, name := range names {
		if name != "" {
			long = append(long, name+"."+project.Networks[network].Name)
		}
	}
	return long
}

// ownNames returns egress.Rules.OwnNames. They include the services that don't start, whose names lead nowhere.
func ownNames(project *types.Project) (patterns []string) {
	quote := func(name string) string { return regexp.QuoteMeta(strings.ToLower(strings.Trim(name, "."))) }
	for _, config := range project.AllServices() {
		names := []string{config.Name, config.ContainerName, config.Hostname, config.Hostname + "." + config.DomainName}
		for _, link := range config.Links {
			_, alias, _ := strings.Cut(link, ":")
			names = append(names, alias)
		}

		replica := quote(project.Name) + "[-_]" + quote(config.Name) + `[-_]\d+`
		patterns = append(patterns, replica)
		for network := range config.Networks {
			names = append(names, ServiceNames(project, config, network)...)
			patterns = append(patterns, replica+`\.`+quote(project.Networks[network].Name))
		}
		for _, name := range names {
			patterns = append(patterns, quote(name))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(patterns)))
}

package containers

import "net/netip"

// This file has what the private copy of a project asks of the engine.

// MovableLabel marks a container whose addresses the lab has chosen, so that it can choose others.
const MovableLabel = "raftlab.movable"

// SpareDir takes the files of Containers.Provide if the working directory cannot. A container with a read-only root has a volume there.
const SpareDir = "/raftlab-files"

// Copy says that a new volume begins with the content of a directory on the machine of the engine.
type Copy struct {
	Dir, Volume string
	Without     []string // directories below Dir that stay empty, as relative paths
	SizeMax     int64    // in bytes; zero if the lab has measured the directory
}

// Network is a network of a copy, as its compose file describes it.
type Network struct {
	Name    string            // in the engine
	Written []netip.Prefix    // the subnets in the compose file; the engine chooses the others
	Lasting bool              // each container keeps its addresses across restarts
	Members map[string]Member // by service
}

// Member is a service in a network.
type Member struct {
	Aliases    []string
	Links      []string            // as SERVICE:ALIAS
	Replicas   map[string][]string // the further names of each container, by its number
	IPv4, IPv6 netip.Addr          // if the compose file has them
}

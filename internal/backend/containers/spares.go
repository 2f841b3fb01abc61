package containers

import "errors"

// SpareProfile marks the services that join a cluster as new, empty nodes. Because of the profile, `docker compose up` does not start them.
const SpareProfile = "raftlab-spare"

// ErrNoSpares means that a project has no spare node, or that a run has used them all.
var ErrNoSpares = errors.New("each new node needs a spare service in the compose file, with `profiles: [" + SpareProfile + "]`")

package main

import (
	"fmt"
	"net"
	"path/filepath"

	"raftlab/node/internal/lineage"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
)

func (o *options) hasToken() bool { return len(o.tokenSources.lists[0].tokens) > 0 }

// checkAccess returns an error if the node would serve without a token where only --open may allow that. TLS does not replace the token,
// because clients need no certificate. `port` is the address that the node has bound, so a host name counts as what it resolves to.
func (o *options) checkAccess(port *net.TCPAddr) error {
	if o.hasToken() || o.open {
		return nil
	}

	const advice = "set --token-file, or pass --open (RAFTD_OPEN=true) to let anyone who can reach the port read and write all data"
	if !port.IP.IsLoopback() {
		return misused("this node listens on %s, a non-loopback address, but has no token: %s", o.listen, advice)
	}

	guarded, err := lineage.IsGuarded(vfs.OS{}, filepath.Join(o.data, wal.SnapshotDir))
	switch {
	case err != nil:
		return fmt.Errorf("data directory %s: %w", o.data, err)
	case guarded:
		return misused("the data in %s was previously served with a token, but this node has none: %s", o.data, advice)
	}
	return nil
}

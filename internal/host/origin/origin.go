// Package origin decides where the lab gets raftd and its agent, so that every backend tests the same build.
//
// In a clone, raftd always comes from the working tree. Elsewhere, an installed raftlab uses its embedded binaries, and any other raftlab
// compiles its own source.
package origin

import (
	"context"
	"io/fs"
	"os"
	"sync"

	"raftlab/internal/backend/hiddenenv"
	"raftlab/internal/host/carried"
	"raftlab/internal/host/ownsource"
)

// Origin is a source tree or, if Embedded, the binaries inside of this raftlab.
type Origin struct {
	Source   ownsource.Source
	Embedded bool
}

// OfLab returns the origin that matches this raftlab, as its agent must. The error is ownsource.ErrNotFound if there is none.
func OfLab(ctx context.Context) (Origin, error) {
	if carried.Version() != "" {
		return Origin{Embedded: true}, nil
	}
	source, err := ownsource.Find(ctx)
	return Origin{Source: source}, err
}

// OfRaftd returns the clone that contains dir, or else OfLab.
func OfRaftd(ctx context.Context, dir string) (Origin, error) {
	clone, found := ownsource.CloneAround(dir)
	if found {
		return Origin{Source: clone}, nil
	}
	return OfLab(ctx)
}

func (o Origin) String() string {
	if o.Embedded {
		return "the installed raftlab"
	}
	return o.Source.String()
}

var packages = map[string]string{carried.Node: "./node/cmd/raftd", carried.Agent: "./chaos/agent"}

var linkerFlags = map[string][]string{carried.Agent: {hiddenenv.LinkerFlag}}

type build struct {
	Origin
	name, goos, goarch string
}

// compiled keeps each binary, so that all runs of one command test the same build, even if the user edits the source meanwhile.
var compiled = struct {
	sync.Mutex
	binaries map[build][]byte
}{binaries: map[build][]byte{}}

// Binary returns carried.Node or carried.Agent for a platform.
func (o Origin) Binary(ctx context.Context, name, goos, goarch string) ([]byte, error) {
	if o.Embedded {
		return carried.Read(name, goarch)
	}

	compiled.Lock()
	defer compiled.Unlock()
	key := build{o, name, goos, goarch}
	if compiled.binaries[key] != nil {
		return compiled.binaries[key], nil
	}

	binary, err := o.Source.Compile(ctx, packages[name], goos, goarch, linkerFlags[name]...)
	if err != nil {
		return nil, err
	}
	compiled.binaries[key] = binary
	return binary, nil
}

// Files returns the build context, with raftd's Dockerfile.
func (o Origin) Files() fs.FS {
	if o.Embedded {
		return carried.Files()
	}
	return os.DirFS(o.Source.Dir)
}

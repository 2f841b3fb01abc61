package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/host/scratch"
)

// trialProject has one service, which greets its clients once the guard has let it start.
const trialProject = `services: {greeter: {image: %q, entrypoint: [/raftlab-agent, greet, "8000", hello], ports: ["8000"]}}`

func privateCopy(ctx context.Context, o docker.Options) Finding {
	return tried("private copy", tryCopy(ctx, o), "compose projects run in copies that reach nothing outside; their guard uses SYS_ADMIN and NFQUEUE",
		"compose projects cannot be tested in containers, except with --project; virtual time and the other backends don't use a copy's guard",
		"fix the reported error; the guard needs a daemon that grants SYS_ADMIN, and a kernel with NFQUEUE, nft_ct and nft_reject")
}

// tryCopy starts a private copy as a run does, and connects to it.
func tryCopy(ctx context.Context, o docker.Options) error {
	dir, err := scratch.Make()
	if err != nil {
		return err
	}
	defer dir.Close()
	file := filepath.Join(dir.Path(), "compose.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, trialProject, o.AgentImage), 0o600); err != nil {
		return err
	}

	copied, err := compose.Start(ctx, greeter{}, compose.Options{File: file, RunID: o.RunID, AgentImage: o.AgentImage, Port: 8000})
	if err != nil {
		return err
	}
	_, err = copied.Blocked(ctx)
	return errors.Join(err, copied.Close(ctx))
}

// greeter is the system of trialProject. A compose project only asks it whether a node is ready.
type greeter struct{ harness.System }

func (greeter) Name() string { return "greeter" }

func (greeter) Ready(ctx context.Context, endpoint string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	_, err = io.ReadFull(conn, make([]byte, 1)) // Docker's proxy accepts a connection even if the container doesn't
	return err
}

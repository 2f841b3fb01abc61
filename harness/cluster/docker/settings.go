package docker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	tclog "github.com/testcontainers/testcontainers-go/log"

	"raftlab/internal/backend/containers"
)

// This file applies the settings of testcontainers, which it reads once for the whole process:
// https://golang.testcontainers.org/features/configuration/

const ryukSwitch = "TESTCONTAINERS_RYUK_DISABLED"

// configureCommand sets up testcontainers for the raftlab command. The command needs no Ryuk, and thus no registry, because each run first
// removes what killed runs have left: see SweepAbandoned.
var configureCommand = sync.OnceFunc(func() {
	tclog.SetDefault(tclog.NewNoopLogger())

	if os.Getenv(ryukSwitch) == "" {
		os.Setenv(ryukSwitch, "true")
		defer os.Unsetenv(ryukSwitch) // the user's clients and scripts must not inherit it
	}
	testcontainers.ReadConfig()
})

// connectForNodes connects to the daemon on which testcontainers creates containers.
func connectForNodes(ctx context.Context) (*engine, error) {
	if containers.OwnsProcess() {
		configureCommand()
	} else if settings := testcontainers.ReadConfig().Config; settings.TestcontainersHost != "" || settings.Host != "" {
		return connectByProperties(ctx)
	}

	e, err := connect(ctx)
	if err != nil {
		return nil, err
	}

	err = errSSH
	if !e.overSSH() {
		err = e.checkSameDaemon(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, e.close())
	}
	return e, nil
}

// connectByProperties is for a Go test whose user has named a daemon in ~/.testcontainers.properties.
func connectByProperties(ctx context.Context) (*engine, error) {
	e := &engine{}
	found, err := testcontainers.NewDockerClientWithOpts(ctx, client.WithHTTPResponseHook(e.closeLate))
	if err != nil {
		return nil, fmt.Errorf("docker: %w with the settings in ~/.testcontainers.properties: %w", ErrUnavailable, err)
	}

	e.api = found.Client
	e.host = found.DaemonHost()
	e.local = isLocal(e.host)
	return e, nil
}

// checkSameDaemon keeps the nodes off a machine that the user has not chosen. testcontainers knows no Docker contexts, so the command tells
// it the daemon through DOCKER_HOST. A Go test must leave that variable to its user.
func (e *engine) checkSameDaemon(ctx context.Context) error {
	found, err := testcontainers.NewDockerClientWithOpts(ctx)
	if err != nil {
		return fmt.Errorf("docker: testcontainers doesn't find the daemon; set DOCKER_HOST=%s: %w", e.host, err)
	}
	defer found.Close()
	if found.DaemonHost() == e.host {
		return nil
	}

	// One daemon may have several addresses, as with Docker Desktop.
	ours, err1 := e.api.Info(ctx, client.InfoOptions{})
	theirs, err2 := found.Info(ctx, client.InfoOptions{})
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("docker: identify the daemon: %w", late(err))
	}
	if ours.Info.ID != "" && ours.Info.ID == theirs.Info.ID {
		return nil
	}

	advice := "set DOCKER_HOST=" + e.host
	if testcontainers.ReadConfig().Config.TestcontainersHost != "" { // it precedes DOCKER_HOST
		advice = "remove tc.host from ~/.testcontainers.properties, or set DOCKER_HOST=" + found.DaemonHost()
	}
	return fmt.Errorf("docker: your Docker daemon is %s, but testcontainers would use %s; %s", e.host, found.DaemonHost(), advice)
}

package raftd_test

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"testing"

	"raftlab/harness/cluster/docker"
)

// TestMain skips the example where a test would skip itself.
func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		log.Print("skipped by -short; `make test-all` runs it")
		return
	}

	// Ryuk removes the containers of a killed test, but its image needs a registry. To use it, set this variable to false.
	const noRyuk = "TESTCONTAINERS_RYUK_DISABLED"
	if os.Getenv(noRyuk) == "" {
		os.Setenv(noRyuk, "true")
	}

	err := docker.Available(context.Background())
	if errors.Is(err, docker.ErrUnavailable) && os.Getenv("RAFTLAB_REQUIRE_DOCKER") == "" {
		log.Print("skipped: ", err)
		return
	}
	m.Run()
}

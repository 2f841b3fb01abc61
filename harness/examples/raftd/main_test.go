package raftd_test

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"testing"

	"raftlab/harness/cluster/docker"
	_ "raftlab/internal/testenv" // disables Ryuk, so that the example needs no registry
)

// TestMain skips the example where a test would skip itself.
func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		log.Print("skipped by -short; `make test-all` runs it")
		return
	}

	err := docker.Available(context.Background())
	if errors.Is(err, docker.ErrUnavailable) && os.Getenv("RAFTLAB_REQUIRE_DOCKER") == "" {
		log.Print("skipped: ", err)
		return
	}
	m.Run()
}

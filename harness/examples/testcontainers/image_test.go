package store_test

import (
	"flag"
	"log"
	"os"
	"os/exec"
	"testing"
)

const image = "raftlab/example-store"

var mistake = flag.String("mistake", "none", "a bug to plant in the store, such as local-read")

// TestMain builds the image of the example store. Your own store gets its image in any way that you like.
func TestMain(m *testing.M) {
	build := exec.Command("sh", "-ec", `
		CGO_ENABLED=0 GOOS=linux go build -o bin/server ./server
		docker build -t `+image+` .`)
	build.Dir = "../raft"

	said, err := build.CombinedOutput()
	if err != nil {
		log.Fatalf("build the image: %v\n%s", err, said)
	}

	// This lets the example run without a registry. Your tests can leave it out: Ryuk then removes the containers of a killed test.
	if os.Getenv("TESTCONTAINERS_RYUK_DISABLED") == "" {
		os.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
	}
	m.Run()
}

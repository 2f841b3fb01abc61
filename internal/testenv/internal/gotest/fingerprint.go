package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// settings matches the environment variables that steer the tests and Docker.
var settings = regexp.MustCompile(`^(RAFT|DOCKER_|COMPOSE_|GODEBUG=)`)

// tools are the programs without which some tests skip.
var tools = []string{"cc", "chromium", "curl", "docker-compose", "haproxy", "make", "nginx", "openssl", "podman", "python3", "redis-server"}

const answerTimeout = time.Minute

// fingerprint returns a hash of the contents of the files, and of the circumstances.
func fingerprint(source *tree, files []string, circumstances ...string) string {
	hash := sha256.New()
	fmt.Fprintf(hash, "%q\n", circumstances)
	for _, name := range files {
		fmt.Fprintln(hash, name, source.files[name].digest)
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// describeMachine returns what can change a result besides the files. The text is the same in each clone.
func describeMachine(root string) string {
	var text strings.Builder
	fmt.Fprintln(&text, os.Geteuid())
	fmt.Fprintln(&text, answerOf("go", "env", "GOVERSION", "GOOS", "GOARCH", "GOFLAGS", "GOEXPERIMENT", "CGO_ENABLED"))
	fmt.Fprintln(&text, answerOf("docker", "version", "--format", "{{.Server.Version}}"))
	fmt.Fprintln(&text, answerOf("docker", "image", "inspect", "--format", "exists", "raftlab/node:lab")) // its ID differs between clones

	// `go clean -testcache` writes its time to this file (src/cmd/go/internal/clean/clean.go). Until then, the file is missing.
	cleaned, _ := os.ReadFile(filepath.Join(answerOf("go", "env", "GOCACHE"), "testexpire.txt"))
	fmt.Fprintln(&text, string(cleaned))

	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		if settings.MatchString(variable) {
			fmt.Fprintln(&text, strings.ReplaceAll(variable, "="+root+"/", "=./"))
		}
	}
	for _, tool := range tools {
		_, err := exec.LookPath(tool)
		fmt.Fprintln(&text, tool, err == nil)
	}
	return text.String()
}

// answerOf returns the output of a command, or "none" if it fails.
func answerOf(program string, args ...string) string {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()

	said, err := exec.CommandContext(ctx, program, args...).Output()
	if err != nil {
		return "none"
	}
	return strings.TrimSpace(string(said))
}

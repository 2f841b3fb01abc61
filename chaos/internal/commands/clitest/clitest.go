// Package clitest has the helpers that the tests of several commands share.
package clitest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/launch"
)

// Execute runs one command without the others, and returns its exit code and its output.
func Execute(command func(stdout io.Writer) *cobra.Command, args ...string) (code int, output string) {
	var said strings.Builder
	c := command(&said)
	c.SilenceErrors = true
	c.SilenceUsage = true
	c.SetArgs(args)

	ended := exit.Of(c.Execute())
	if ended.Err != nil {
		fmt.Fprintln(&said, ended.Err)
	}
	return ended.Code, said.String()
}

// Plan returns the plan of `raftlab run` for a scenario and flags.
func Plan(t *testing.T, scenario string, args ...string) *launch.Plan {
	t.Helper()
	flags := launch.NewFlags()
	flags.Scenario = scenario
	if err := flags.Set.Parse(args); err != nil {
		t.Fatal(err)
	}
	p, err := flags.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// EnterFiles enters a new directory with these files. A stub of docker lists the services api and db, and no engine answers.
func EnterFiles(t *testing.T, files map[string]string) {
	t.Helper()
	programs := t.TempDir()
	err := os.WriteFile(filepath.Join(programs, "docker"), []byte("#!/bin/sh\necho 'services: {api: {}, db: {}}'\n"), 0o700)
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(programs, "no-engine"))

	t.Chdir(t.TempDir())
	for name, text := range files {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// ConsoleLogs returns the saved output of all runs in a directory.
func ConsoleLogs(t *testing.T, out string) (text string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(out, "[0-9]*", batch.LogFile)) // the pattern is valid
	for _, path := range paths {
		log, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		text += string(log)
	}
	return text
}

package launch

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/program"
	"raftlab/internal/sets"
	"raftlab/internal/virtual/machine"
)

// This file describes the machine on which a client program runs in virtual time.

// findsPrograms matches the variables with which a client finds its interpreter and its libraries. It gets no others from the user's shell,
// because a seed must repeat its run in another one.
var findsPrograms = regexp.MustCompile(`^(\w*PATH|\w*HOME|\w+_ROOT|VIRTUAL_ENV|LANG)=`)

// clientMachine returns the user's machine, on which a client in any language runs, and the hash of the client if it is a file.
func clientMachine(client program.Options, temp string) (m machine.Machine, sum string, err error) {
	m = machine.Machine{Args: client.Command, WorkDir: "/", Container: &machine.Container{Root: "/"}}
	m.Container.UID = uint32(os.Getuid())
	m.Container.GID = uint32(os.Getgid())
	inherited := sets.Filter(slices.Sorted(slices.Values(os.Environ())), findsPrograms.MatchString)

	m.Env = slices.Concat(client.Env, inherited, []string{"TMPDIR=/dev/shm"}) // no other directory can change
	if len(m.Args) > 1 {                                                      // the arguments may be relative paths
		m.WorkDir, err = os.Getwd()
	}

	if err != nil || !strings.ContainsRune(m.Args[0], filepath.Separator) {
		return m, "", err
	}
	if m.Args[0], err = filepath.Abs(m.Args[0]); err == nil {
		sum, err = process.HashFile(m.Args[0])
		m.Args = withoutShim(temp, m.Args, m.Env)
	}
	return m, sum, err
}

// clientArguments returns the arguments in the command of a client, which is a program or `go run PACKAGE`.
func clientArguments(command []string) []string {
	if len(command) > 2 && command[0] == "go" && command[1] == "run" {
		return command[3:]
	}
	return command[min(1, len(command)):]
}

// withoutShim returns the command of a script in Python with the interpreter that a shim of pyenv or asdf would choose. A shim starts
// dozens of processes, which in virtual time cost more than a short run. The runs of a hunt ask it once.
func withoutShim(temp string, command, env []string) []string {
	shim, _ := exec.LookPath("python3") // the run reports a missing interpreter
	if filepath.Base(filepath.Dir(shim)) != "shims" {
		return command
	}
	script, _ := os.ReadFile(command[0])
	if !bytes.HasPrefix(script, []byte("#!/usr/bin/env python3\n")) {
		return command
	}

	file, err := buildOnce(temp, "python3.path", func(to string) error {
		ask := exec.Command(shim, "-c", "import sys; print(sys.executable)")
		ask.Env = env
		interpreter, err := ask.Output()
		if err != nil {
			return err
		}
		return os.WriteFile(to, interpreter, 0o644)
	})
	if err != nil {
		return command
	}

	interpreter, err := os.ReadFile(file)
	if err != nil {
		return command
	}
	return append([]string{strings.TrimSpace(string(interpreter))}, command...)
}

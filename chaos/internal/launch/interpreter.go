package launch

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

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

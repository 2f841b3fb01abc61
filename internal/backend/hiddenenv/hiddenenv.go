// Package hiddenenv lets the agent start a program with an environment that the agent itself doesn't obey.
//
// The Go runtime reads GODEBUG, GOGC, GOMAXPROCS, GOMEMLIMIT and GOTRACEBACK before any other code runs, and refuses to start with a GODEBUG
// setting that its release has removed. So the agent's entry point (chaos/agent/entry_linux_*.s) hides each variable whose name begins with
// GO, and the agent passes [Restored] to its children. It reads no other variables: it is linked statically, and makes no HTTP requests.
package hiddenenv

import (
	"os"
	"strings"
)

// LinkerFlag selects the agent's entry point. The Makefile and the Dockerfile have it too.
const LinkerFlag = "-E=_rt0_agent"

// The names differ in one byte, so that the entry point can change them in place.
const visible, hidden = "GO", "\x01O"

// Hide does what the entry point does, for a program that lacks it.
func Hide(env []string) []string { return replacePrefix(env, visible, hidden) }

// Restored returns the environment of this process with nothing hidden.
func Restored() []string { return replacePrefix(os.Environ(), hidden, visible) }

func replacePrefix(env []string, old, replacement string) (changed []string) {
	for _, variable := range env {
		if rest, has := strings.CutPrefix(variable, old); has {
			variable = replacement + rest
		}
		changed = append(changed, variable)
	}
	return changed
}

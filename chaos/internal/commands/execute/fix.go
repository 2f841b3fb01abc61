package execute

import (
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
)

// ReplayOf returns the command that repeats the run in a directory.
func ReplayOf(dir string) string {
	return ownname.Command() + " replay " + humanize.Quoted(dir)
}

// FixedSystem returns the value of --system that tests a fix which the user has made in place. For a variant of the working directory, it
// returns the short form that users type, such as .:sync.
func FixedSystem(p *launch.Plan) string { return strings.Replace(p.System, "./.:", ".:", 1) }

// fixCommand returns the command that tests a fix with the faults of a failed run. If the run has not kept its binaries, there is no
// original to compare with, so the command only repeats the run with the current build.
func fixCommand(p *launch.Plan, dir string) string {
	if p.KeepsFailure {
		return ReplayOf(dir) + " --system " + humanize.Quoted(FixedSystem(p)) + p.ReplayFlags()
	}
	return ReplayOf(dir) + " --count 10 --until-fail" + p.ReplayFlags()
}

package huntcmd

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/launch"
)

// longest is the time limit of a hunt that has --until but no --for.
const longest = 24 * time.Hour

// planList checks --until, --shard and --known. It sets when the hunt ends, and reads the known findings into h.
func (h *options) planList(p *launch.Plan, own *pflag.FlagSet) (err error) {
	if h.part.IsPart() { // its --until is a time
		return nil
	}
	for _, flag := range []string{"shard", "until", "known"} {
		if h.image != "" && own.Changed(flag) {
			return exit.Usage("--%s cannot be used with --kubernetes, whose pods split the list and search until --for or --count", flag)
		}
	}

	h.Until = huntlist.Until(h.until)
	h.DemandsList = h.Until == huntlist.UntilList
	switch {
	case own.Changed("until") && h.Until != huntlist.UntilFirstPass && h.Until != huntlist.UntilList:
		return exit.Usage("--until %q is neither %s nor %s; for a time limit, use --for", h.until, huntlist.UntilFirstPass, huntlist.UntilList)
	case h.Until == huntlist.UntilFirstPass && !p.Application():
		return exit.Usage("--until first-pass is for an application; for a cluster, use --until list")
	case own.Changed("for"):
	case own.Changed("until"):
		h.lasts = longest
	case p.Application():
		h.Until = huntlist.UntilList
	}

	if h.knownFile != "" {
		h.Known, err = known.Read(h.knownFile)
	}
	if err != nil {
		return exit.Usage("--known: %w", err)
	}

	for _, f := range h.Known {
		if p.Application() && len(f.Faults) > 0 {
			return exit.Usage("--known: %q has a faults field, which applies only to clusters; for an application, list the faults under entries", f.Check)
		}
	}
	return nil
}

// toleratesFailures reports whether a run of a cluster can fail a check without giving a new finding: through a known finding, or a stall
// in a store that doesn't guarantee availability. Such a run must not end at its first failure, because a new violation or a store that
// never recovers would not show.
func (h *options) toleratesFailures(p *launch.Plan) bool {
	return !p.Application() && (len(h.Known) > 0 || !p.PromisesAvailability())
}

// length says when the hunt ends.
func (h *options) length() string {
	text := "for " + h.lasts.String()
	if h.CPU > 0 {
		text += fmt.Sprintf(" or %v of CPU time", h.CPU)
	}
	if h.Until != huntlist.UntilDeadline {
		text = fmt.Sprintf("until %s, at most %s", h.Until, text)
	}
	return text
}

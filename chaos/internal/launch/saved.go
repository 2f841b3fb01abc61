package launch

import (
	"cmp"
	"io"
	"regexp"
	"strings"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/schedule"
)

// earlierFinding matches the schedule of a finding in virtual time as the releases without the line `seeds` have saved it: one comment
// with its title, the seed, and a limit. The comment of a dry run is a command with --seed.
var earlierFinding = regexp.MustCompile(`^# (.+)\nseed \d+\r?\n[^#]*\nlimit `)

// parseSchedule reads a schedule, and applies the lines that a hunt adds when it saves a finding.
func (p *Plan) parseSchedule(file io.Reader) (err error) {
	var text strings.Builder
	s, err := schedule.ParseSchedule(io.TeeReader(file, &text))
	if err != nil {
		return err
	}

	title := earlierFinding.FindStringSubmatch(text.String())
	if title != nil && !strings.Contains(title[1], " --seed ") && s.Check == "" {
		s.Seeds = cmp.Or(s.Seeds, retest.GuardSeeds)
	}
	if s.Seeds > 0 && s.Limit > 0 { // shrinking may have cut the run at its violation, and a run that reaches its limit cannot pass
		s.Limit = max(s.Limit, swarm.LimitOf(s, 0))
	}

	if len(s.Needs) > 0 {
		s.Seeds = cmp.Or(s.Seeds, 1)
	}

	p.Model = cmp.Or(p.Model, s.Model)
	s.Model = ""
	p.Schedule = s
	return nil
}

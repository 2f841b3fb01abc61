package launch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"raftlab/chaos/internal/generate/scope"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// alternatives are the groups of node settings in x-raftlab from which a hunt draws, such as several snapshot intervals. A setting may
// contain a secret, and a schedule is written to many files. So the schedule's `setting` lines have stars in place of secrets, and this
// type restores them.
type alternatives struct {
	groups   map[string][]string
	unmasked map[string]string // by the lines of the schedule
}

// mask returns the settings of a schedule with stars, and remembers their secrets.
func (a *alternatives) mask(settings []string) ([]string, error) {
	plain, err := a.plain(settings)
	if err != nil {
		return nil, err
	}
	for _, text := range plain {
		mask.AddCommand(text)
	}

	settings = sets.Map(settings, mask.Text)
	a.unmasked = map[string]string{}
	for i, text := range settings {
		a.unmasked[text] = plain[i]
	}
	return settings, nil
}

// plain returns the settings with their secrets. Each one that has stars must match exactly one alternative.
func (a alternatives) plain(settings []string) ([]string, error) {
	all := slices.Concat(slices.Collect(maps.Values(a.groups))...)
	slices.Sort(all)
	all = slices.Compact(all)

	plain := slices.Clone(settings)
	for i, text := range settings {
		if !mask.Applied(text) {
			continue
		}

		fitting := sets.Filter(all, func(other string) bool { return standsFor(text, other) })
		if len(fitting) != 1 {
			return nil, fmt.Errorf("the lab never stores secrets, so the setting %q must match exactly one alternative in x-raftlab, but it matches %d; "+
				"each star stands for one byte", text, len(fitting))
		}
		plain[i] = fitting[0]
	}
	return plain, nil
}

// standsFor reports whether a text differs from another only in its stars.
func standsFor(starred, plain string) bool {
	if len(starred) != len(plain) {
		return false
	}
	for i := range len(starred) {
		if starred[i] != '*' && starred[i] != plain[i] {
			return false
		}
	}
	return true
}

// nodeSettings returns the settings of the schedule with their secrets.
func (p *Plan) nodeSettings() (plain []string) {
	for _, text := range p.Schedule.Settings {
		plain = append(plain, cmp.Or(p.alternatives.unmasked[text], text))
	}
	return plain
}

// drawnSettings returns the groups of node settings from which a hunt draws, with their secrets masked. If the lab can't pass settings to
// these nodes, it returns a coverage gap with the reason instead.
func (p *Plan) drawnSettings() (groups [][]string, gaps []scope.Gap, err error) {
	f := p.adapter.folder
	if f == nil {
		return nil, nil, nil
	}

	for _, name := range slices.Sorted(maps.Keys(f.Alternatives)) {
		if len(f.Alternatives[name]) > 0 { // a variant removes a group with an empty list
			groups = append(groups, sets.Map(f.Alternatives[name], mask.Text))
		}
	}

	plain, err := p.alternatives.plain(slices.Concat(groups...))
	if err != nil {
		return nil, nil, usage("alternatives in x-raftlab: %w", err)
	}
	if len(groups) == 0 || p.Virtual() {
		return groups, nil, nil
	}

	if why := p.startedByOthers(); why != "" {
		return nil, []scope.Gap{{What: "the alternatives of x-raftlab", Why: why}}, nil
	}

	_, _, err = p.project.overrideFor(plain)
	if err != nil {
		return nil, nil, usage("alternatives in x-raftlab: %w", err)
	}
	return groups, nil, nil
}

// startedByOthers says why the lab cannot pass the `setting` lines of a schedule to the nodes, or returns an empty string if it can.
func (p *Plan) startedByOthers() (why string) {
	_, composed := p.backend.(composeBackend)
	if !composed || p.Application() {
		return "only the nodes of a compose file with a client, and nodes in virtual time, can get settings"
	}
	if p.Project != "" {
		return fmt.Sprintf("the project %s is already running, but settings only apply at startup; omit --project", p.Project)
	}
	return ""
}

// checkSettings refuses a schedule whose settings would not reach the nodes.
func (p *Plan) checkSettings() error {
	if len(p.Schedule.Settings) == 0 || p.Virtual() {
		return nil
	}
	if why := p.startedByOthers(); why != "" {
		return usage("%s has a `setting` line: %s", p.origin, why)
	}
	return nil
}

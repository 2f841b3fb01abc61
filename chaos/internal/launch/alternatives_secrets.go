package launch

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/internal/text/mask"
)

// A schedule stands in many files, so its lines `setting` have stars for a secret. The alternatives of x-raftlab give it back.

func masked(settings []string) (texts []string) {
	for _, text := range settings {
		texts = append(texts, mask.Text(text))
	}
	return texts
}

// maskSettings moves the secrets of the schedule to p.unmaskedSettings.
func (p *Plan) maskSettings() error {
	plain, err := p.plainSettings(p.Schedule.Settings)
	if err != nil {
		return usage("%s: %w", p.origin, err)
	}
	for _, text := range plain {
		mask.AddCommand(text)
	}

	p.Schedule.Settings = masked(p.Schedule.Settings)
	p.unmaskedSettings = map[string]string{}
	for i, text := range p.Schedule.Settings {
		p.unmaskedSettings[text] = plain[i]
	}
	return nil
}

// nodeSettings returns the settings of the schedule with their secrets.
func (p *Plan) nodeSettings() (plain []string) {
	for _, text := range p.Schedule.Settings {
		plain = append(plain, cmp.Or(p.unmaskedSettings[text], text))
	}
	return plain
}

// plainSettings replaces each setting that has stars by its alternative.
func (p *Plan) plainSettings(settings []string) ([]string, error) {
	var alternatives []string
	if f := p.adapter.folder; f != nil {
		for _, group := range f.Alternatives {
			alternatives = append(alternatives, group...)
		}
	}
	slices.Sort(alternatives)
	alternatives = slices.Compact(alternatives)

	plain := slices.Clone(settings)
	for i, text := range settings {
		if !mask.Applied(text) {
			continue
		}

		fitting := slices.DeleteFunc(slices.Clone(alternatives), func(other string) bool { return !standsFor(text, other) })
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

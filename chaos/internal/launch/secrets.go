package launch

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/compose/folder"
	"raftlab/internal/text/mask"
)

// This file keeps secrets out of stored settings. A flag or a field with free text can contain one, so the files of runs and hunts get
// stars in its place. The process that reads such a file restores a field from x-raftlab, and a flag from Request.Texts.

// freeTexts returns the settings that can contain a secret, by the names of their flags.
func (s *Settings) freeTexts() map[string]*string {
	return map[string]*string{
		"client": &s.Client, "node-args": &s.NodeArgs, nodeEnv: &s.NodeEnv,
		"probe": &s.Probe, "power-off": &s.PowerOff, "power-on": &s.PowerOn,
	}
}

// FreeTextFlags returns the names of the flags that can contain a secret.
func FreeTextFlags() []string { return slices.Sorted(maps.Keys(new(Settings).freeTexts())) }

// texts returns the unmasked settings that can contain a secret, as a value for Request.Texts.
func (s *Settings) texts() map[string]string {
	texts := map[string]string{}
	for name, text := range s.freeTexts() {
		if *text != "" {
			texts[name] = *text
		}
	}
	return texts
}

func (s Settings) withoutSecrets() Settings {
	for _, text := range s.freeTexts() {
		*text = mask.Text(*text)
	}
	return s
}

// SplitSecret divides the value that the user has given to a flag of a replay. `secret` is the part that fills in the stars of the stored
// settings, and `rest` is new.
func (s Settings) SplitSecret(flag, text string) (secret, rest string) {
	if flag != nodeEnv {
		if mask.Applied(*s.freeTexts()[flag]) && !s.isDeclared(flag) {
			return text, ""
		}
		return "", text
	}

	var secrets, others []string
	for variable := range strings.FieldsSeq(text) {
		switch stored := findVariable(s.NodeEnv, variable); {
		case mask.Applied(stored):
			secrets = append(secrets, variable)
		case stored != variable:
			others = append(others, variable)
		}
	}
	return strings.Join(secrets, " "), strings.Join(others, " ")
}

// ReplayFlags returns the end of a command that repeats a run of the plan: the flags that select running containers, and those whose
// stars the user must replace.
func (p *Plan) ReplayFlags() (text string) {
	s := p.Asked.Settings
	add := func(flag, value string) {
		if value != "" {
			text += " --" + flag + " " + humanize.Quoted(value)
		}
	}
	add("project", s.Project)
	add("selector", s.Selector)

	isKnown := func(variable string) bool { return !mask.Applied(variable) || s.isDeclared(originOf(variable)) }
	s.NodeEnv = strings.Join(slices.DeleteFunc(strings.Fields(s.NodeEnv), isKnown), " ")
	for _, flag := range FreeTextFlags() {
		value := *s.freeTexts()[flag]
		if mask.Applied(value) && !s.isDeclared(flag) {
			add(flag, value)
		}
	}
	return text
}

// readSecrets replaces the stars in the settings, and tells package mask the secrets. The folder of the system may be nil.
func (r *Request) readSecrets(f *folder.Folder) error {
	var fields map[string]string
	if f != nil {
		fields = f.Values()
	}

	var missing []string
	for _, flag := range FreeTextFlags() {
		text := r.freeTexts()[flag]
		if mask.Applied(*text) {
			plain, isWhole := r.unmasked(flag, *text, fields[flag])
			if !isWhole || mask.Applied(plain) {
				missing = append(missing, "--"+flag+" '"+*text+"'")
			}
			*text = plain
		}
		mask.AddCommand(*text)
	}

	if len(missing) > 0 {
		return usage("the lab never stores secrets, so pass this again with the secret instead of the asterisks: %s", strings.Join(missing, " "))
	}
	return nil
}

// unmasked returns the text of a setting that has stars. `field` is today's value in x-raftlab.
func (r *Request) unmasked(flag, text, field string) (plain string, isWhole bool) {
	given := r.Texts[flag]
	if flag != nodeEnv {
		if given == "" && r.isDeclared(flag) {
			given = field
		}
		return given, given != ""
	}

	variables := strings.Fields(text)
	for i, variable := range variables {
		if !mask.Applied(variable) {
			continue
		}
		variables[i] = findVariable(given, variable)
		if r.isDeclared(originOf(variable)) {
			variables[i] = cmp.Or(variables[i], findVariable(field, variable))
		}
	}
	return strings.Join(variables, " "), !slices.Contains(variables, "")
}

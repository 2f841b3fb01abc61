package known

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/internal/sets"
)

// FileName is the name under which a hunt writes its findings.
const FileName = "known.yml"

// Random is the entry of all runs of a cluster that are no scenario.
const Random = "random"

// All is the pattern for each entry.
const All = "*"

// Finding accepts that one check fails under some entries. In a cluster, the check is a symptom, and the entries are scenarios.
type Finding struct {
	Check    string   `yaml:"check" json:"check"`
	Reason   string   `yaml:"reason" json:"reason,omitempty"`
	Until    string   `yaml:"until" json:"until,omitempty"`                  // its last day, such as 2027-03-31
	Requests string   `yaml:"requests,omitempty" json:"requests,omitempty"`  // Hit, or empty for any failure of the check
	Faults   Faults   `yaml:"faults,omitempty,flow" json:"faults,omitempty"` // that the run of a cluster must all have had
	Entries  []string `yaml:"entries" json:"entries"`                        // patterns: see Lists
	Errors   []string `yaml:"errors,omitempty" json:"errors,omitempty"`      // patterns: see Unlisted

	// NeedsFault is nil if the file doesn't say, as none of 0.4.0 and earlier does. The finding then accepts its failure without faults too.
	NeedsFault *bool `yaml:"needs-fault,omitempty" json:"needs_fault,omitempty"`
	// Causes has the proven causes with which hunts have seen it: see diagnosis.Cause. Without any, the finding accepts each cause.
	Causes []string `yaml:"causes,omitempty,flow" json:"causes,omitempty"`

	// Exact means that Faults has only what was injected. The version of its file tells.
	Exact bool `yaml:"-" json:"exact,omitempty"`
	// Complete means that Faults has each special type that the bug needs, also if it is empty. The version of its file tells.
	Complete bool `yaml:"-" json:"complete,omitempty"`
	// Strict means that it accepts a missed write only if it names that or a lost write. The version of its file tells.
	Strict bool `yaml:"-" json:"strict,omitempty"`
}

// Hit limits a finding to the requests that a fault has hit.
const Hit = "hit"

// OnlyHit reports whether the finding accepts nothing but application.Damage.
func (f Finding) OnlyHit() bool { return f.Requests == Hit }

// Expired reports whether the last day is over.
func (f Finding) Expired(now time.Time) bool {
	return f.Until != "" && f.Until < now.Format(time.DateOnly)
}

// Lists reports whether one of the patterns has an entry. A star stands for any text, and \* for a star. An arrow may be typed as ->.
func (f Finding) Lists(entry string) bool { return anyMatches(f.Entries, entry) }

func anyMatches(patterns []string, text string) bool {
	name := plain(text)
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(plain(pattern), name) })
}

// Unlisted returns those errors of a run that tell another bug from the finding. Only a finding that fits many bugs needs to list any.
func (f Finding) Unlisted(errors []string) []string {
	if !failure.Parse(f.Check).IsClass() {
		return nil
	}
	return sets.Filter(errors, func(words string) bool { return !anyMatches(f.Errors, words) })
}

// IsLike reports whether two findings differ only in their errors.
func (f Finding) IsLike(other Finding) bool {
	f.Errors, other.Errors = nil, nil
	return reflect.DeepEqual(f, other)
}

// Merged lets a finding that has grown by errors take the place of its shorter form.
func Merged(findings []Finding) []Finding {
	merged := []Finding{}
	for _, f := range findings {
		shorter := slices.IndexFunc(merged, func(earlier Finding) bool {
			return len(f.Errors) > 0 && f.IsLike(earlier) && len(sets.Except(earlier.Errors, f.Errors)) == 0
		})
		if shorter < 0 {
			merged = append(merged, f)
		} else {
			merged[shorter] = f
		}
	}
	return merged
}

// Pattern returns the pattern that has only this entry. The names of steps have stars of their own.
func Pattern(entry string) string { return escapes.Replace(entry) }

// anyText takes the place of a star that is not escaped. No name has this character.
const anyText = "\x00"

var (
	escapes   = strings.NewReplacer(`\`, `\\`, `*`, `\*`)
	unescapes = strings.NewReplacer(`\\`, `\`, `\*`, `*`, `*`, anyText)
)

// plain spells arrows and spaces as a hunt does. A merge compares each pattern with each entry, so the usual text is not copied.
func plain(text string) string {
	isPlain := !strings.Contains(text, "->") && !strings.Contains(text, "  ") && strings.TrimSpace(text) == text &&
		!strings.Contains(text, "\t") && !strings.Contains(text, "\n")
	if isPlain {
		return text
	}
	return strings.Join(strings.Fields(strings.ReplaceAll(text, "->", " → ")), " ")
}

// matches takes plain texts.
func matches(pattern, name string) bool {
	literal, _, _ := strings.Cut(pattern, "*")
	literal, _, _ = strings.Cut(literal, `\`)
	if !strings.HasPrefix(name, literal) {
		return false
	}
	parts := strings.Split(unescapes.Replace(pattern), anyText)

	rest, found := strings.CutPrefix(name, parts[0])
	if len(parts) == 1 {
		return found && rest == ""
	}
	for i := 1; found && i < len(parts)-1; i++ {
		_, rest, found = strings.Cut(rest, parts[i])
	}
	return found && strings.HasSuffix(rest, parts[len(parts)-1])
}

const head = `# Findings accepted for now. Pass this file with --known, or set known: in x-raftlab.
# A finding accepts one check under the listed entries. Any other failure still fails the hunt.
#   reason   why it is accepted
#   until    the last day on which it is accepted, such as 2027-03-31
#   requests if set to hit, only requests that a fault hits may go wrong; earlier and later ones must be correct
#   faults   clusters only: the special faults it needs; the same symptom is new if it occurs without one of them, or needs more
#   entries  * matches any text, as in "* at worker → db*"; for a cluster, scenario names or random
#   errors   clusters only: errors that the nodes may log, without numbers; the same symptom with any other error is new
#   needs-fault  clusters only: if true, the same symptom is new if it occurs without any fault
#   causes   clusters only: its proven causes; the same symptom with another proven cause is new
`

// Text returns the content of a file. Its version is that of its oldest finding, which a later version would narrow.
func Text(findings []Finding) ([]byte, error) {
	text := bytes.NewBufferString(head)
	if version := versionOf(findings); version > 1 {
		fmt.Fprintf(text, "version: %d\n", version)
	}

	encoder := yaml.NewEncoder(text)
	encoder.SetIndent(2)

	err := errors.Join(encoder.Encode(map[string][]Finding{"findings": Merged(findings)}), encoder.Close())
	return text.Bytes(), err
}

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// bug is a row of bugs.tsv.
type bug struct {
	name, link, system, obstacle string
	rule                         []condition
	unshrunk                     bool // the run before shrinking may fit the rule too
}

// condition is a part of a rule, such as !schedule:crash: a source, and a regular expression. With !, the expression must not match.
// A rule that ends with "(also before shrinking)" may fit the first run instead of the smallest. The sources are:
//
//	finding   the title, the reason and the symptoms of the finding; with !, also the other symptoms of its run
//	schedule  its smallest schedule, with the faults that a chain has injected in place of its plan
//	only      the same, but each fault except latency must match
//	faults    faults.jsonl of that run
//	log       the logs of its nodes
//	end       the last 20 lines of its history
type condition struct {
	not     bool
	source  string
	pattern *regexp.Regexp
}

func (c condition) readsFaults() bool {
	return c.source == "schedule" || c.source == "only" || c.source == "faults"
}

func readBugs(path string) (all []bug, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		row := strings.Split(line, "\t")
		if len(row) != 7 {
			return nil, fmt.Errorf("%s: %q does not have seven fields", path, line)
		}
		b := bug{name: row[0], link: row[1], system: row[2], obstacle: row[5]}
		if b.obstacle == "-" {
			var rule string
			rule, b.unshrunk = strings.CutSuffix(row[6], " (also before shrinking)")
			b.rule, err = parseRule(rule)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", path, b.name, err)
		}
		all = append(all, b)
	}
	return all, nil
}

func parseRule(text string) (rule []condition, err error) {
	for part := range strings.SplitSeq(text, " && ") {
		part, not := strings.CutPrefix(part, "!")
		source, expression, _ := strings.Cut(part, ":")
		if !slices.Contains([]string{"finding", "schedule", "only", "faults", "log", "end"}, source) || expression == "" {
			return nil, fmt.Errorf("%q is not a condition such as log:panic", part)
		}
		pattern, err := regexp.Compile(expression)
		if err != nil {
			return nil, err
		}
		rule = append(rule, condition{not, source, pattern})
	}
	return rule, nil
}

// evidence has the texts of a finding, by their source.
type evidence map[string]string

var (
	faultLine = regexp.MustCompile(`(?m)^(at|when) .*$`)
	// chainLines matches a chain, whose plan may go on in further lines.
	chainLines = regexp.MustCompile(`(?m)^(at|when) .* chain (.*[=,]\n)*.*$`)
	// background matches the faults that a hunt adds to most runs, so that a disk and a network take time.
	background = regexp.MustCompile(` (delay|disk-slow|idle) `)
)

func (e evidence) shows(b bug) bool {
	return !slices.ContainsFunc(b.rule, func(c condition) bool { return e.matches(c) == c.not })
}

func (e evidence) matches(c condition) bool {
	// What else its run has failed can rule a bug out. It shows none, or each finding would also fit a bug that all runs have.
	if c.source == "finding" && c.not && c.pattern.MatchString(e["also"]) {
		return true
	}
	if c.source != "only" {
		return c.pattern.MatchString(e[c.source])
	}
	return !slices.ContainsFunc(faultLine.FindAllString(e["schedule"], -1), func(line string) bool {
		return !background.MatchString(line) && !c.pattern.MatchString(line)
	})
}

// summary is the part of hunt.json that the table needs.
type summary struct {
	Interrupted bool
	GaveUp      bool `json:"gave_up"`
	Findings    []finding
}

type finding struct {
	Title, Reason, Schedule, Run string
	Shrunk                       string
	FirstRun                     string `json:"first_run"`
	Symptoms, Sequels            []string
	Also                         []string `json:"also_failed"`
	Safety                       bool
	Repeated                     int
	VirtualWait                  bool          `json:"virtual_wait"`
	CPU                          time.Duration `json:"cpu_ns"`
	ExampleCPU                   time.Duration `json:"example_cpu_ns"`
	Variants                     []finding
}

// variants returns the confirmed variants of a finding, with its example. Two bugs with one symptom are variants of one finding.
func (f finding) variants() []finding {
	f.CPU = cmp.Or(f.ExampleCPU, f.CPU) // the time of another variant may be that of another bug
	return slices.DeleteFunc(append([]finding{f}, f.Variants...), func(v finding) bool { return !v.Safety && v.Repeated == 0 && !v.VirtualWait })
}

// endLines is the number of lines of a history that the source `end` has.
const endLines = 20

func (f finding) evidence() (evidence, error) {
	e := evidence{"finding": strings.Join(slices.Concat([]string{f.Title, f.Reason}, f.Symptoms, f.Sequels), "\n"), "schedule": f.Schedule}
	e["also"] = strings.Join(f.Also, "\n")
	for source, pattern := range map[string]string{"faults": "faults.jsonl", "log": "nodes/*/*", "end": "history.jsonl"} {
		files, _ := filepath.Glob(filepath.Join(f.Run, pattern)) // the patterns are valid
		if len(files) == 0 && source != "faults" {
			return nil, fmt.Errorf("the run %q has no %s", f.Run, pattern)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			e[source] += string(text)
		}
	}
	lines := strings.Split(e["end"], "\n")
	e["end"] = strings.Join(lines[max(0, len(lines)-endLines):], "\n")
	return e, e.unfoldChains()
}

// unfoldChains gives each fault inside a chain a line of the schedule, so that one rule fits a storm, a round and a timed run.
func (e evidence) unfoldChains() error {
	if !chainLines.MatchString(e["schedule"]) {
		return nil
	}
	e["schedule"] = chainLines.ReplaceAllString(e["schedule"], "")

	for line := range strings.Lines(e["faults"]) {
		var record struct{ Parts []struct{ Text string } }
		err := json.Unmarshal([]byte(line), &record)
		if err != nil {
			return fmt.Errorf("faults.jsonl: %w", err)
		}
		for _, part := range record.Parts {
			e["schedule"] += "\nat 0s " + part.Text
		}
	}
	return nil
}

// fits reports whether the run of the finding shows the bug.
func (f finding) fits(b bug) (bool, error) {
	e, err := f.evidence()
	if err != nil {
		return false, err
	}
	shows := e.shows(b)
	if shows || !b.unshrunk {
		return shows, nil
	}
	schedule, err := os.ReadFile(filepath.Join(f.FirstRun, "executed.txt"))
	if err != nil {
		return false, err
	}
	f.Run, f.Schedule, b.unshrunk = f.FirstRun, string(schedule), false
	return f.fits(b)
}

// judge attributes the confirmed variants. A variant that fits the rules of two bugs of its release counts for neither.
func (s summary) judge(system string, seed int, all []bug) (hunt, error) {
	h := hunt{System: system, Seed: seed, Hits: map[string]int{}}
	ofRelease := slices.DeleteFunc(slices.Clone(all), func(b bug) bool { return b.system != system })
	for _, f := range s.Findings {
		variants := f.variants()
		hit := false
		for _, v := range variants {
			fitting, err := v.fitting(ofRelease)
			if err != nil {
				return h, err
			}
			if len(fitting) != 1 {
				continue
			}

			hit = true
			seconds := int(v.CPU.Round(time.Second).Seconds())
			if earlier, has := h.Hits[fitting[0].name]; !has || seconds < earlier {
				h.Hits[fitting[0].name] = seconds
			}
		}

		if !hit && len(variants) > 0 {
			h.Others = append(h.Others, strings.Join(f.Symptoms, "; "))
		}
	}
	return h, nil
}

// fitting returns the bugs whose rules the run of the finding fits.
func (f finding) fitting(bugs []bug) (fitting []bug, err error) {
	for _, b := range bugs {
		fits, err := f.fits(b)
		if err != nil {
			return nil, err
		}
		if fits {
			fitting = append(fitting, b)
		}
	}
	return fitting, nil
}

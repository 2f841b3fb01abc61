package judge

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"raftlab/internal/history/memory"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/internal/mapping"
)

// Mapping says how the file of another tool was read. Its rules have the form of Options.Map.
type Mapping struct {
	Form   string   `json:"form"`
	Fields []string `json:"fields"`
	Words  []string `json:"words,omitempty"`
	Unused []string `json:"unused,omitempty"` // the fields on which the verdict does not rest
}

// show enters how a file was read. The lines of a log have no mapping.
func (r *Result) show(read mapping.Reading) {
	if read.Skipped > 0 {
		r.Include(Check{Name: "left out", Verdict: linearizability.Pass, Reason: count(read.Skipped, "line") + " that --map skips"})
	}
	if read.Unread.Count > 0 {
		r.Include(Check{Name: "left out", Verdict: linearizability.Pass,
			Reason: fmt.Sprintf("%s without an operation, the first in line %d", count(read.Unread.Count, "line"), read.Unread.First)})
	}
	if read.Form == "" {
		return
	}

	r.Mapping = &Mapping{Form: read.Form, Unused: read.Unused}
	for _, rule := range read.Fields {
		r.Mapping.Fields = append(r.Mapping.Fields, rule.String())
	}
	for _, rule := range read.Words {
		r.Mapping.Words = append(r.Mapping.Words, rule.String())
	}
	slices.Sort(r.Mapping.Words)

	r.askForResults(read.Unused)
	if len(read.Unused) > 0 {
		r.Include(Check{Name: "unused fields", Verdict: linearizability.Pass, Reason: "the verdict does not cover " + strings.Join(read.Unused, ", ")})
	}
}

// askForResults says how a history without reads can get a verdict, if its writes have a field that was not used.
func (r *Result) askForResults(unused []string) {
	ofFunction := slices.IndexFunc(unused, func(subject string) bool { return strings.Contains(subject, "/") })
	if ofFunction < 0 || r.Reason != unobserved {
		return
	}
	rules, _ := mapping.Parse(unused[ofFunction] + "=ignore") // the reader has written the subject
	r.Reason += fmt.Sprintf("; if %s shows the value of the key, say so with %s: previous is the value before the write, and current the one after it",
		unused[ofFunction], mapping.Option(rules[0].As("MEANING")))
	r.Checks[0].Reason = r.Reason
}

// initialAs returns the options with the initial value nil, if it is the file's word for an absent key.
func (o Options) initialAs(read mapping.Reading) Options {
	for _, rule := range read.Words {
		if o.Initial != nil && *o.Initial == rule.Word && rule.Meaning == "absent" {
			o.Initial = new("nil")
		}
	}
	return o
}

// compareMappings reads the file again for each doubt about its mapping, and withdraws the verdict if it depends on one.
func (r Recorded) compareMappings(ctx context.Context, result *Result, doubts []mapping.Doubt, o Options) error {
	for _, d := range worthTrying(doubts, result.Verdict) {
		if !r.canScanAgain() {
			result.withdraw(fmt.Sprintf("%s, and the text cannot be read a second time; pass files instead of pipes", d.Place))
			return nil
		}

		var again Result
		h, err := r.scanAs(jepsen.Mapping(o.Map + "," + mapping.Join(d.Other...)))
		if err == nil {
			again, err = judgeReadings(ctx, &h, o)
		}
		if errors.Is(err, memory.ErrNoRoom) || errors.Is(err, fs.ErrNotExist) {
			return err
		}

		switch {
		case err != nil || again.Verdict == result.Verdict: // a reading in which the file makes no sense is not plausible
		case d.Effect == mapping.Excuse && again.Verdict != linearizability.Pass:
		default:
			result.withdraw(fmt.Sprintf("%s: the verdict is %s with %s, and %s with %s",
				d.Place, result.Verdict, mapping.Option(d.Usual...), again.Verdict, mapping.Option(d.Other...)))
			return nil
		}
	}
	return nil
}

// worthTrying returns the doubts that can change a verdict. Two misread fields can act together, so combinations follow.
func worthTrying(doubts []mapping.Doubt, verdict linearizability.Verdict) []mapping.Doubt {
	with := func(effects ...mapping.Effect) []mapping.Doubt {
		return slices.DeleteFunc(slices.Clone(doubts), func(d mapping.Doubt) bool { return !slices.Contains(effects, d.Effect) })
	}
	suggested := with(mapping.Any, mapping.Weaker)
	all := with(mapping.Any, mapping.Weaker, mapping.Excuse)

	switch {
	case verdict == linearizability.Pass:
		return append(with(mapping.Any, mapping.Stricter), together(with(mapping.Stricter))...)
	case verdict != linearizability.Fail:
		return with(mapping.Weaker)
	case len(all) == len(suggested):
		return append(all, together(all)...)
	}
	return slices.Concat(all, together(suggested), together(all))
}

// together returns one doubt for several.
func together(doubts []mapping.Doubt) []mapping.Doubt {
	if len(doubts) < 2 {
		return nil
	}
	all := doubts[0]
	for _, d := range doubts[1:] {
		all.Place += "; " + d.Place
		all.Usual = slices.Concat(all.Usual, d.Usual)
		all.Other = slices.Concat(all.Other, d.Other)
		all.Effect = max(all.Effect, d.Effect)
	}
	return []mapping.Doubt{all}
}

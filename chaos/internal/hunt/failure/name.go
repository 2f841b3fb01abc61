package failure

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
)

// Name has the parts of a name or an identity. known.yml, hunt.json and a saved schedule store it as text:
//
//	linearizable: stale-read                          the class of a violation, without the role of the node
//	everything healed: checksum mismatch in the log   the message of an exit
//	everything healed: exit code 139                  an exit whose last message is not its reason
//	no panic in any log: panic … nil (in main.apply)  a panic or an exception, and its function
//	no endless loop: main.apply                       the function of a loop, in the hunts of earlier releases
//	availability: no-leader (candidate)               a stall, and the state of the stuck node
type Name struct {
	Check    string
	Kind     string // empty for the check as a whole
	Function string
	State    string
	Error    string // a line of the log around a stall, which known.yml may have from 126c3f8e or earlier
}

// Parse is the only function that takes a stored name apart. It accepts any text, and String returns that text.
func Parse(text string) Name {
	check, kind, _ := strings.Cut(text, ": ")
	n := Name{Check: check}
	if check == checklist.Availability {
		kind, n.Error, _ = strings.Cut(kind, ": ")
		n.Kind, n.State, _ = strings.Cut(kind, " (")
		n.State = strings.TrimSuffix(n.State, ")")
	} else {
		n.Kind, n.Function = panics.Unnamed(kind)
	}

	if n.String() != text {
		return Name{Check: text}
	}
	return n
}

func (n Name) String() string {
	if n.Kind == "" {
		return n.Check
	}

	text := n.Check + ": " + panics.Named(n.Kind, n.Function)
	if n.State != "" {
		text += " (" + n.State + ")"
	}
	if n.Error != "" {
		text += ": " + n.Error
	}
	return text
}

// Diagnosed returns the kind of a violation in a history of registers, or nothing.
func (n Name) Diagnosed() anomaly.Symptom {
	if n.Check != verdict.LinearizableCheck {
		return ""
	}
	return anomaly.Symptom(n.Kind)
}

// Widened returns the identity for a name that may have the role of a node.
func (n Name) Widened() Name {
	n.Kind = cmp.Or(string(n.Diagnosed().Class()), n.Kind)
	return n
}

// IsStall reports whether it names one kind of stall.
func (n Name) IsStall() bool { return n.Check == checklist.Availability && n.Kind != "" }

// IsSwallowed reports whether it names a panic that net/http has recovered from. Its node goes on with whatever the handler has left.
func (n Name) IsSwallowed() bool {
	return n.Check == checklist.Panics && strings.HasPrefix(n.Kind, "panic serving")
}

// HasMessage reports whether it has a message or a function.
func (n Name) HasMessage() bool {
	switch n.Check {
	case checklist.Healed:
		return n.Kind != "" && !strings.HasPrefix(n.Kind, logs.CodePrefix)
	case checklist.Panics, checklist.Assertions, checklist.ServerErrors, checklist.Loops:
		return n.Kind != ""
	}
	return n.Error != ""
}

// IsClass reports whether it fits many bugs: it has no function and no words of the store, or it fits each loop below a function.
func (n Name) IsClass() bool {
	return !n.HasMessage() || n.Check == checklist.Loops || n.Function == "" && panics.OfLanguage.MatchString(n.String())
}

// LacksFunction reports whether it has only a message that many bugs share, although the symptom shows its function.
func (n Name) LacksFunction(s Symptom) bool {
	if n.Function != "" || s.Function == "" || !n.HasMessage() {
		return false
	}

	endsWithFunction := strings.HasSuffix(n.Kind, " in "+strings.Join(wordOfName.FindAllString(s.Function, -1), " ")) // as a sanitizer's does
	isCutPath := strings.Contains(n.Kind, "panicked at ") && !strings.Contains(n.Kind, " rs ")
	return panics.OfLanguage.MatchString(s.Kind) && !endsWithFunction || isCutPath
}

var wordOfName = regexp.MustCompile(`[\pL\pN]+`)

// formerNames returns the names under which the known.yml of earlier releases has the symptom.
func (s Symptom) formerNames() []Name {
	names := []Name{s.name(), {Check: s.Check.Name, Kind: s.Kind}} // 126c3f8e and earlier have no function
	if short := s.shortRustKind(); short != "" {
		names = append(names, Name{Check: s.Check.Name, Kind: short}, Name{Check: s.Check.Name, Kind: short, Function: s.Function})
	}
	if s.Check.Name == checklist.Availability {
		names = append(names, Name{Check: s.Check.Name})
	}
	if s.Diagnosed() == anomaly.StaleRead { // 850a38b5 and earlier need the role of the node to call a read stale
		names = append(names, Name{Check: s.Check.Name, Kind: string(anomaly.MissedWrite)})
	}
	if former := formerTreeKinds[s.Kind]; former != "" && s.Check.Name == checklist.Trees {
		names = append(names, Name{Check: checklist.Trees, Kind: former})
	}
	if s.Kind == liveness.RefusedWrites { // b8737008 and earlier do not tell these apart
		names = append(names, Name{Check: checklist.Availability, Kind: string(liveness.NoCommit)})
	}

	switch {
	case s.Exit == nil:
	case s.Exit.Kind() == "":
		names = append(names, Name{Check: s.Check.Name})
	default:
		for _, kind := range append(s.Exit.FormerKinds(), humanize.Printable(s.Exit.Kind())) {
			if kind != "" {
				names = append(names, Name{Check: checklist.Healed, Kind: kind})
			}
		}
	}
	return names
}

// formerTreeKinds has the kinds under which fc7734f1 and earlier report the anomalies of the workload trees.
var formerTreeKinds = map[string]string{
	"applied-twice": "wrong-reply", "lost-write": "wrong-reply", "missed-write": "wrong-reply", "stale-state": "wrong-reply",
	"phantom-failure": "wrong-reply", "reapplied-retry": "wrong-retry",
}

// shortRustKind returns the kind that 770ae26e and earlier have given to a panic of Rust, whose path counted among its eight words. It
// is empty if these words tell too little.
func (s Symptom) shortRustKind() string {
	const wordsMax = 8

	words := strings.Fields(s.Kind)
	if s.Check.Name != checklist.Panics || !strings.HasPrefix(s.Kind, "panicked at ") || len(words) <= wordsMax {
		return ""
	}

	hasMessage := slices.Contains(words[:wordsMax-1], "rs")
	if !hasMessage && s.Function == "" {
		return ""
	}
	return strings.Join(words[:wordsMax], " ")
}

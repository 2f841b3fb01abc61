package listcmd

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record/promise"
	"raftlab/linearizability/transactions"
)

// findingCatalogs has the words that a finding prints, besides its faults. A word of a plan comes first, because it may also name a fault.
func findingCatalogs() []catalog {
	return []catalog{
		{name: "plan", rows: planRows()},
		{name: "symptoms", rows: symptomRows},
		{name: "patterns", rows: patternRows()},
		{name: "checks", rows: checkRows()},
		{name: "promises", rows: promiseRows()},
	}
}

func planRows() [][]string {
	rows := [][]string{{"WORD", "IN A PLAN", "MEANING"}}
	add := func(form string, words []chain.Meaning) {
		for _, m := range words {
			text := m.Text
			if m.Needs&chain.Messages != 0 {
				text += " (needs virtual time)"
			}
			rows = append(rows, []string{string(m.Word), fmt.Sprintf(form, m.Word), text})
		}
	}

	add("%s:NODE", chain.Steps)
	add("ACTION:%s", chain.Targets)
	add("@%s-N", chain.Moments)
	add("%s", chain.Lengths)
	add("+%s", chain.Additions)
	add("+%s=VALUE", chain.Timings)
	return append(rows,
		[]string{"round", "ITEM,ITEM,…", "one pass through a plan"},
		[]string{"storm", "ACTION:NODE+at=TIME,…", "timed actions, so that faults and commands overlap; shown as random faults in the output"})
}

// explainedPlan returns a table with each word of each item, and then with the nodes.
func explainedPlan(text string) ([][]string, error) {
	f := fault.Fault{Kind: fault.Chain, Target: fault.All, Params: map[string]string{"plan": text}}
	plan, err := chain.Parse(text)
	if err = cmp.Or(err, f.Validate()); err != nil {
		return nil, err
	}

	rows := [][]string{{"ITEM", "WORD", "MEANING"}}
	var nodes chain.Item
	for _, item := range plan {
		meanings := item.Meanings()
		action, _ := item.Step()
		nodes = append(nodes, action.Node, action.At)
		if action.NamesType() {
			meanings = slices.Insert(meanings, 0, chain.Meaning{Word: action.Does, Text: fault.Kind(action.Does).Type().Does})
		}

		label := chain.Plan{item}.String()
		for _, m := range meanings {
			rows = append(rows, []string{label, string(m.Word), m.Text})
			label = ""
		}
	}

	for _, m := range chain.Targets {
		if nodes.Has(m.Word) {
			rows = append(rows, []string{"(node)", string(m.Word), m.Text})
		}
	}
	return rows, nil
}

// symptomRows explains each symptom of a failed check.
var symptomRows = [][]string{
	{"SYMPTOM", "CHECK", "THE RUN SHOWS"},
	{"stale-read", "linearizable", "a read missed a write that was not lost"},
	{"stale-read-at-deposed-leader", "linearizable", "the leader of an old term missed a write of a later term"},
	{"stale-read-at-new-leader", "linearizable", "a read around an election missed a write that the next leader had"},
	{"stale-read-at-leader", "linearizable", "the leader missed a write of its own term, and returned it later"},
	{"stale-read-at-follower", "linearizable", "a read sent to a follower missed a write that a later one returned"},
	{"lost-write-at-deposed-leader", "linearizable", "a leader acknowledged a write as it learned of its successor, and no read ever returned it"},
	{"lost-write", "linearizable", "a write is missing in all final reads, or at a later leader that has applied its log"},
	{"phantom-failure", "linearizable", "a refused write took effect"},
	{"never-written", "linearizable", "a value that no successful write explains"},
	{"future-read", "linearizable", "a value that no successful write explains"},
	{"conflicting-writes", "linearizable", "the writes and the final reads alone have no order"},
	{"missed-write", "linearizable", "a read missed a write, which was either lost or only not yet visible"},
	{"no-order-possible", "linearizable", "too little to tell"},
	{"no-leader", "availability", "no connected node is the leader, and clients wait"},
	{"endless-elections", "availability", "a livelock: the terms rise during a stall, or during a fault that leaves the leader its majority"},
	{"no-commit", "availability", "clients try each connected voter, and no write succeeds"},
	{"refused-writes", "availability", "a kind of no-commit in which the leader refuses the writes"},
	{"no-read", "availability", "writes succeed, and no read does"},
	{"unserved-client", "availability", "a client tries all nodes, and none of its operations succeeds"},
	{"refused-command", "availability", "the lab repeats a command, such as add, and it never succeeds"},
	{"stuck-follower", "availability", "a member reaches its leader and is behind it, but its applied index doesn't advance, " +
		"with or without further writes; or it returns no status, and its clients hang"},
}

// patternRows has what the checkers of histories report, unless symptomRows is more precise.
func patternRows() [][]string {
	patterns := checklist.Patterns()
	for _, row := range symptomRows {
		delete(patterns, row[0])
	}

	rows := [][]string{{"PATTERN", "THE HISTORY SHOWS"}}
	for _, name := range slices.Sorted(maps.Keys(patterns)) {
		rows = append(rows, []string{name, patterns[name]})
	}
	return rows
}

// orderOfCycle matches an anomaly whose cycle needs the order of a process, or real time.
var orderOfCycle = regexp.MustCompile(`^(G.+)-(process|realtime)$`)

// splitSymptoms divides the name of a finding, such as "availability: no-commit", whether or not the user has quoted it.
func splitSymptoms(names []string) (split []string) {
	for _, name := range names {
		for i, part := range strings.SplitN(strings.TrimSuffix(name, ":"), ": ", 2) {
			if i > 0 && strings.HasPrefix(name, checklist.Availability+": ") { // the error or the state of a stall follows its kind
				part, _, _ = strings.Cut(strings.ReplaceAll(part, ":", " "), " ")
			}
			isMessageOfNode := i > 0 && strings.Contains(part, " ")
			if !isMessageOfNode {
				split = append(split, listedAs(part))
			}
		}
	}
	return split
}

// listedAs returns the name of the row that explains a word of a finding. With --level, the check has the name of that level.
func listedAs(word string) string {
	_, err := transactions.ParseLevel(word)
	if err == nil {
		return "strictly serializable"
	}
	return orderOfCycle.ReplaceAllString(word, "$1")
}

func checkRows() [][]string {
	rows := [][]string{{"CHECK", "FAILS IF"}}
	for _, c := range checklist.Others {
		for _, name := range c.Names {
			rows = append(rows, []string{name, strings.ReplaceAll(c.FailsIf, "`", "")})
		}
	}
	for _, c := range checklist.All() {
		rows = append(rows, []string{c.Name, strings.ReplaceAll(c.FailsIf, "`", "")})
	}
	return rows
}

func promiseRows() [][]string {
	const nodes = 3

	rows := [][]string{{"GUARANTEE", "MEANING"}}
	for _, p := range promise.All {
		var kinds []string
		for _, kind := range fault.Kinds() {
			if p.Covers(fault.Fault{Kind: kind, Target: fault.All}, nodes) {
				kinds = append(kinds, humanize.Fault(string(kind)))
			}
		}

		faults := strings.Join(kinds, ", ")
		meaning := "the system survives " + faults
		switch {
		case p.Extra:
			meaning = "with --promised, the cluster also stays available under " + faults
		case p.Name == promise.PosixDisks:
			meaning = "with --promised, a compose project also survives power-cut names=posix"
		case p.Name == promise.Availability:
			meaning = "a connected majority serves clients in time"
		case p.Name == promise.Restarts:
			meaning = "the system survives every fault that kills a process"
		case p.Name == promise.MajorityRestarts:
			meaning = "the system survives restarts of several nodes, or of one while others lag or are isolated"
		}
		rows = append(rows, []string{p.Name, meaning})
	}
	return rows
}

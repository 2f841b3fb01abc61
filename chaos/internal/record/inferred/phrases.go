package inferred

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// leaderPhrases are the usual words with which a node logs that it has won, the least ambiguous first. `raftlab init` writes the one that
// fits into a compose file, so none has a quote or a dollar sign.
var leaderPhrases = []*regexp.Regexp{
	regexp.MustCompile(`(?i)bec(ame|omes?|oming).?(the |a )?(new )?leader`),
	regexp.MustCompile(`(?i)entering leader`),
	regexp.MustCompile(`(?i)` + wonElection),
	regexp.MustCompile(`(?i)(candidate|transition|convert|switch|chang|promot).*(>|→|\bto)\W*leader\b`),
	regexp.MustCompile(`(?i)\b(elected|now|i am) (as )?(the |a )?(new )?leader`),
	regexp.MustCompile(`(?i)leader (in|for|at|of) term`),
	regexp.MustCompile(`(?i)leader.elected`),
	regexp.MustCompile(`(?i)(role|state)\W+leader\b`),
}

// These phrases tell the other changes of a node. They match its line in lower case.
var (
	campaigns = regexp.MustCompile(entering(candidate) +
		`|(start|begin)\w* (an? )?(new )?(leader )?election\b|\belection.start|start vote and grant`) // the last: elect_self of braft
	stepsDown = regexp.MustCompile(entering(follower) + `|step\w*.?down|\bresign`)
	votes     = regexp.MustCompile(`voted for|voting for|(grant\w*|cast) vote|vote.(granted|given)|start\w* (in|at|with) term`)
	// A PreVote names a term that the node has not begun (thesis §9.6), and a timer runs before any campaign.
	changesNothing = regexp.MustCompile(`pre.?(vot|candidate)|start\w* election.time`)

	// Dragonboat writes the term after its shard and replica, as in "[00001:00002] t7" (describe in internal/raft/raft.go).
	termNumber = regexp.MustCompile(`(?:term\W{0,4}(?:\d+ ?(?:->|→|to) ?)?|:\d{5}\] t)(\d+)`)

	// ofElections are further words that only a store with elections logs.
	ofElections = regexp.MustCompile(`candidate.*\bterm\b|\bterm\b.*candidate|append_?entries|request_?vote|` + wonElection)
)

const wonElection = `(won|wins) (the )?election|election.won`

// hashicorp/raft names the next term in both lines. With PreVote, it begins that term only at the second (runCandidate in raft.go).
const (
	beforePreVote = "entering candidate state"
	preVoteWon    = "pre-vote successful, starting election"
)

// entering returns a pattern for a line in which a node takes on a role, such as RedisRaft's "Node is now a candidate".
func entering(role string) string {
	return `(bec(ame|om\w+).?(a )?|entering |now (a )?|(role|state)\W+|(->|→) ?|(transition|convert|revert|switch|chang).*\bto\W+)` + role +
		`\b|\b` + role + ` (in|for|at) term`
}

// change is what a line says that its node has done, other than to win.
type change int

const (
	nothing change = iota
	steppedDown
	campaigned
	voted
)

// changeIn returns the change of role or vote that a line announces. The line must be in lower case.
func changeIn(text string) change {
	switch {
	case !hasAny(text, candidate, follower, "election", "down", "resign", "vot", "start"):
	case strings.Contains(text, preVoteWon):
		return campaigned
	case changesNothing.MatchString(text):
	case stepsDown.MatchString(text):
		return steppedDown
	case campaigns.MatchString(text):
		return campaigned
	case votes.MatchString(text):
		return voted
	}
	return nothing
}

// ShowsElections reports whether the log is that of a node that takes part in elections.
func ShowsElections(log string) bool {
	for line := range strings.Lines(log) {
		text := strings.ToLower(line)
		if !hasAny(text, candidate, "election", "vote", "entries") {
			continue
		}
		if changeIn(text) == campaigned || ofElections.MatchString(text) {
			return true
		}
	}
	return false
}

// hasAny reports whether the text contains one of the words. It's a cheap filter that runs before the regular expressions.
func hasAny(text string, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}

// Off is the value of leader-log with which nothing is inferred.
const Off = "none"

// Compile reads the user's pattern for the line of a new leader. A group with the name term may mark its term.
func Compile(pattern string) (*regexp.Regexp, error) {
	compiled, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	if compiled.MatchString("") {
		return nil, errors.New("the pattern matches even an empty line; match text that only a new leader logs")
	}
	for _, name := range compiled.SubexpNames() {
		if name != "" && name != "term" {
			return nil, errors.New("the group " + name + " has no effect; only (?P<term>...) is used")
		}
	}
	return compiled, nil
}

// highestTerm returns the highest term in a lower-case line, or zero. Lower terms in the line refer to the past, or to log entries.
func highestTerm(line string) (highest uint64) {
	for _, match := range termNumber.FindAllStringSubmatch(line, -1) {
		highest = max(highest, number(match[1]))
	}
	return highest
}

func number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0
	}
	return n
}

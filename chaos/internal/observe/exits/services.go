package exits

import (
	"fmt"
	"regexp"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// This file judges the exits of services. Unlike a node, a service may leave an error to its restart policy. So an exit that the lab has not
// caused is no failure, but a question that only a declaration answers. That holds for the code 0 too, which may be that of a pipe or a
// handler.

// OfService is an exit of a service that is no fault of the lab.
type OfService struct {
	Exit
	isExcused bool // the lab has given it a reason
}

// OwnExitsOfServices returns the exits of services without the kills and shutdowns by the lab. The record may be nil.
func (r *Record) OwnExitsOfServices() (all []OfService) {
	if r == nil {
		return nil
	}

	services := Record{Exits: r.Services, Causes: r.Causes}
	for _, j := range services.Judge() {
		hasJoinExcuse := j.Cause.Kind == Starting || j.Cause.Kind == Joining // it is for nodes
		obeysStop := j.Cause.Kind == Stop                                    // many programs then exit with 1
		if j.Verdict != Injected {
			all = append(all, OfService{j.Exit, j.IsExplained() && !hasJoinExcuse || obeysStop})
		}
	}
	return all
}

// Undeclared returns those that neither a fault nor a declaration explains.
func (r *Record) Undeclared() []OfService {
	return sets.Filter(r.OwnExitsOfServices(), func(e OfService) bool {
		isDeclared := e.at(serviceOf(e.Node)).matches(r.Deliberate) || e.at(e.occasion()).matches(r.Deliberate)
		return !e.isExcused && !isDeclared
	})
}

var replicaNumber = regexp.MustCompile(`[-_]\d+$`)

func serviceOf(container string) string { return replicaNumber.ReplaceAllString(container, "") }

// at returns the exit with an occasion, as in "worker, code 1:".
func (e OfService) at(occasion string) Judged {
	return Judged{Exit: e.Exit, Cause: Cause{Kind: Kind(occasion)}}
}

// occasion returns the service, with what takes the place of the last words in a declaration, as in "worker ECONNREFUSED".
func (e OfService) occasion() string {
	service := serviceOf(e.Node)
	if name := errorName(e.Line); name != "" {
		return service + " " + name
	}
	if PatternOf(e.Line) == "" { // the code alone would accept each exit
		return service + " without a message"
	}
	return service
}

// Pattern returns a declaration that accepts the exit, and little else.
func (e OfService) Pattern() string {
	start := fmt.Sprintf("^%s, code %d:", regexp.QuoteMeta(e.occasion()), e.Code)
	if e.occasion() != serviceOf(e.Node) {
		return start
	}
	return start + ".*" + withoutQuotes(PatternOf(e.Line))
}

// withoutQuotes returns a pattern that needs no escapes between the single quotes of YAML or a shell.
func withoutQuotes(pattern string) string { return strings.ReplaceAll(pattern, "'", ".") }

// disconnected matches what earlier releases have printed for any exit with a word such as "connection". No exit has that occasion now.
var disconnected = regexp.MustCompile(`(^|\|)\^[\w.-]+ disconnected, code \d+:(\||$)`)

// PatternsInForce is like Patterns for the declared exits, but leaves out the alternatives that match nothing any more.
func (d Declarations) PatternsInForce() (patterns []string, hasObsolete bool) {
	for _, pattern := range Patterns(d.Deliberate) {
		for disconnected.MatchString(pattern) {
			pattern = strings.Trim(disconnected.ReplaceAllString(pattern, "|"), "|")
			hasObsolete = true
		}
		if pattern != "" {
			patterns = append(patterns, pattern)
		}
	}
	return patterns, hasObsolete
}

func (e OfService) String() string {
	return fmt.Sprintf("%s exited with code %d", e.Node, e.Code) + e.quote(" after logging: ")
}

// LastLines returns the end of its log for a terminal.
func (e OfService) LastLines() []string {
	lines := []string{fmt.Sprintf("exited  %s with code %d at %.1fs", e.Node, e.Code, max(e.At, 0).Seconds())}
	for _, line := range e.Tail {
		lines = append(lines, "        | "+line)
	}
	return lines
}

const (
	tailLines   = 8
	tailLineMax = 200
)

// tailOf returns Exit.Tail.
func tailOf(e Exit, log string) (tail []string) {
	lines := strings.FieldsFunc(mask.Plain(telling(e, log)), func(r rune) bool { return r == '\n' || r == '\r' })
	for _, line := range lines[max(0, len(lines)-tailLines):] {
		tail = append(tail, humanize.Printable(humanize.Shorten(strings.ReplaceAll(line, "\t", "    "), tailLineMax)))
	}
	return tail
}

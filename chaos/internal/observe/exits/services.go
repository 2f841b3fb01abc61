package exits

import (
	"fmt"
	"regexp"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/internal/text/mask"
)

// This file judges the exits of services. Unlike a node, a service may leave an error to its restart policy. So an exit that the lab has not
// caused is no failure, but a question that only a declaration answers.

// OfService is an exit of a service with a code other than 0, which the lab has not caused.
type OfService struct{ Exit }

// Undeclared returns those that no declaration accepts. The record may be nil.
func (r *Record) Undeclared() (all []OfService) {
	if r == nil {
		return nil
	}

	services := Record{Exits: r.Services, Causes: r.Causes}
	for _, j := range services.Judge() {
		hasJoinExcuse := j.Cause.Kind == Starting || j.Cause.Kind == Joining // it is for nodes
		obeysStop := j.Cause.Kind == Stop                                    // many programs then exit with 1
		isCaused := j.IsExplained() && !hasJoinExcuse || obeysStop

		e := OfService{j.Exit}
		if !j.isClean() && !isCaused && !e.named().matches(r.Deliberate) {
			all = append(all, e)
		}
	}
	return all
}

var replicaNumber = regexp.MustCompile(`[-_]\d+$`)

// named returns the exit with the name of its service as its occasion, as in "worker, code 1:". One lost connection has many error texts,
// so they share the occasion "worker disconnected".
func (e OfService) named() Judged {
	occasion := replicaNumber.ReplaceAllString(e.Node, "")
	if panics.OfLostConnection(e.Line) {
		occasion += " disconnected"
	}
	return Judged{Exit: e.Exit, Cause: Cause{Kind: Kind(occasion)}}
}

// Pattern returns a declaration that accepts the exit, and little else.
func (e OfService) Pattern() string {
	j := e.named()
	if panics.OfLostConnection(e.Line) {
		j.Line = ""
	}
	return j.Pattern()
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
	if e.isClean() {
		return nil
	}

	lines := strings.FieldsFunc(mask.Plain(telling(e, log)), func(r rune) bool { return r == '\n' || r == '\r' })
	for _, line := range lines[max(0, len(lines)-tailLines):] {
		tail = append(tail, humanize.Printable(humanize.Shorten(strings.ReplaceAll(line, "\t", "    "), tailLineMax)))
	}
	return tail
}

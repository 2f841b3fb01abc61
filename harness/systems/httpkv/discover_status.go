package httpkv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/internal/harness/grpc"
	"raftlab/internal/harness/grpc/guess"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file finds the paths in a status. The names of its fields give the candidates, and the replies of all nodes decide.

// statusSearch looks at the replies to one status request.
type statusSearch struct {
	*trial
	statuses []*document // one for each node
	leader   int         // its index in the nodes
}

// findStatus returns the lines of the first gRPC request that shows one leader, and notes about what it can't confirm.
func (t *trial) findStatus(ctx context.Context, schema grpc.Schema) (lines []Line, notes []string) {
	var failure error
	for _, request := range guess.Statuses(schema) {
		store := t.store.with(t.store.Requests, schema)
		store.StatusPath = request
		search := statusSearch{trial: store.newTrial(t.cluster)}
		search.put = t.put

		var err error
		eventually(ctx, func() bool { // a follower may not know the leader yet
			if err = search.askAll(ctx); err == nil {
				lines, err = search.findRole()
			}
			return err == nil
		})
		if err != nil {
			failure = cmp.Or(failure, err)
			continue
		}

		confirmed, unconfirmed := search.findOptional(ctx)
		return slices.Concat([]Line{{"status", []string{request}}}, lines, confirmed), noteAboutFields(unconfirmed)
	}

	if failure != nil {
		return nil, []string{fmt.Sprintf("the status is not covered · %v", failure)}
	}
	return nil, nil
}

// mentionStatus is a step of a thorough trial. It only writes notes, because the user may have left the lines out on purpose.
func (t *trial) mentionStatus(ctx context.Context) error {
	s := t.store
	if s.StatusPath == "" && s.GRPC != nil {
		schema, err := t.schema(ctx)
		if err != nil {
			return err
		}

		lines, notes := t.findStatus(ctx, schema)
		if len(lines) > 0 {
			t.notes = append(t.notes, "the store reports its status; to check Raft's invariants, add "+joined(lines))
		}
		t.notes = append(t.notes, notes...)
	}

	search := statusSearch{trial: t}
	if !s.Paths.hasRole() || search.askAll(ctx) != nil || !search.hasOneLeader(s.Paths) {
		return nil
	}
	confirmed, unconfirmed := search.findOptional(ctx)
	t.notes = append(t.notes, noteAboutFields(append(confirmed, unconfirmed...))...)
	return nil
}

func noteAboutFields(lines []Line) []string {
	if len(lines) == 0 {
		return nil
	}

	const note = "the status has more fields that enable checks; add each one that means what %s help client says: %s"
	return []string{fmt.Sprintf(note, ownname.Command(), joined(lines))}
}

func (s *statusSearch) askAll(ctx context.Context) error {
	s.statuses = nil
	for _, node := range s.nodes {
		e := s.askStatus(ctx, node)
		if e.reply == nil || !e.reply.isSuccess() {
			return errors.New(e.String())
		}
		s.statuses = append(s.statuses, parseDocument(e.reply.body))
	}
	return nil
}

// pathsOf returns the paths whose names suggest a field such as commit, the shallowest first.
func (s *statusSearch) pathsOf(field string) []string {
	return sets.Filter(s.statuses[s.leader].paths(), func(path string) bool { return guess.IsStatusPath(field, path) })
}

// rolesAt returns the role of each node according to the paths.
func (s *statusSearch) rolesAt(paths Paths) []string {
	store := System{Paths: paths, Roles: s.store.Roles}
	return sets.Map(s.statuses, func(d *document) string {
		status, _ := store.statusIn(d.body)
		return status.Role
	})
}

// hasOneLeader also notes which node that is.
func (s *statusSearch) hasOneLeader(paths Paths) bool {
	roles := s.rolesAt(paths)
	if len(sets.Without(roles, "leader")) != len(roles)-1 {
		return false
	}

	s.leader = slices.Index(roles, "leader")
	return true
}

// valuesAt returns the different values that the nodes have at a path.
func (s *statusSearch) valuesAt(path string) (values []string) {
	for _, d := range s.statuses {
		value, _ := d.text(path)
		values = sets.With(values, value)
	}
	return values
}

// findRole returns the lines for the role and the term. It prefers a role to IDs, which don't show a candidate.
func (s *statusSearch) findRole() ([]Line, error) {
	example := shown(string(s.statuses[0].body))
	terms := s.pathsOf("term")
	if len(terms) == 0 {
		return nil, fmt.Errorf("the reply to %s has no term: %s", s.store.StatusPath, example)
	}
	term := Line{"term", terms[:1]}

	for _, role := range s.pathsOf("role") {
		if s.hasOneLeader(Paths{Role: role}) {
			return []Line{{"role", []string{role}}, term}, nil
		}
	}

	for _, node := range s.pathsOf("node-id") {
		for _, leader := range s.pathsOf("leader-id") {
			isEachOwn := len(s.valuesAt(node)) == len(s.statuses)
			isAgreed := len(s.valuesAt(leader)) == 1
			if isEachOwn && isAgreed && s.hasOneLeader(Paths{NodeID: node, LeaderID: leader}) {
				return []Line{{"node-id", []string{node}}, {"leader-id", []string{leader}}, term}, nil
			}
		}
	}

	for _, role := range s.pathsOf("role") {
		if roles := s.rolesAt(Paths{Role: role}); len(s.valuesAt(role)) > 1 && slices.ContainsFunc(roles, isUnknownRole) {
			lines := []Line{{"status", []string{s.store.StatusPath}}, {"role", []string{role}}, term}
			return nil, fmt.Errorf("the nodes report the roles %q; add %s, and the meanings of these codes, as in "+
				"roles: {follower: 0, candidate: 1, leader: 2}", roles, joined(lines))
		}
	}
	return nil, fmt.Errorf("the replies to %s don't show one leader: %s", s.store.StatusPath, example)
}

// findOptional returns lines for the fields that the description lacks. An index is confirmed if it grows with a write at the leader,
// and that of a snapshot if it is a number. No trial can confirm that a vote or a hash is what the checks assume.
func (s *statusSearch) findOptional(ctx context.Context) (confirmed, unconfirmed []Line) {
	for _, field := range s.store.Paths.optional() {
		paths := s.pathsOf(field.name)
		if field.path != "" || len(paths) == 0 {
			continue
		}

		line := Line{field.name, paths[:1]}
		_, isNumber := s.statuses[s.leader].number(paths[0])
		switch {
		case field.name == "vote" || field.name == "hash":
			unconfirmed = append(unconfirmed, line)
		case field.name == "snapshot" && isNumber, isNumber && s.growsWithWrite(ctx, paths[0]):
			confirmed = append(confirmed, line)
		default:
			unconfirmed = append(unconfirmed, line)
		}
	}
	return confirmed, unconfirmed
}

// growsWithWrite reports whether a number in the leader's status is higher after a put.
func (s *statusSearch) growsWithWrite(ctx context.Context, path string) bool {
	read := func() (number int64, isValid bool) {
		if got := s.askStatus(ctx, s.nodes[s.leader]).reply; got != nil {
			return parseDocument(got.body).number(path)
		}
		return 0, false
	}

	before, isValid := read()
	s.write(ctx, s.put.node, linearizability.Put, s.newKey(), "")
	return isValid && eventually(ctx, func() bool {
		after, _ := read()
		return after > before
	})
}

func joined(lines []Line) string { return strings.Join(sets.Map(lines, Line.String), " · ") }

package program

import (
	"errors"
	"strings"
	"testing"

	"raftlab/internal/harness/control"
)

func TestAFieldIsMissingOnlyIfNoAnswerHasIt(t *testing.T) {
	var s statusSettings
	s.note("leader", []string{"vote", "hash=hsh"}, "")
	s.note("follower", []string{"hash=hsh"}, "")
	if err := s.err(); !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "looks for hash=hsh in") {
		t.Errorf("got %v, want an error about the hash alone", err)
	}

	s.note("follower", nil, "")
	if err := s.err(); err != nil {
		t.Errorf("got %v after each field has come", err)
	}
}

func TestUnknownRolesAreQuotedUnlessANodeLeads(t *testing.T) {
	for roles, refused := range map[string]bool{"boss follower": true, "boss leader": false, "follower candidate": false} {
		var s statusSettings
		for role := range strings.FieldsSeq(roles) {
			s.note(role, nil, "")
		}
		if err := s.err(); (err != nil) != refused || refused && !strings.Contains(err.Error(), `"boss"`) {
			t.Errorf("%s: got %v", roles, err)
		}
	}
}

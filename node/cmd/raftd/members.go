package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"raftlab/node/internal/server"
	"raftlab/node/internal/timeout"
)

// members executes raftd members. Without a verb, it lists them.
func members(args []string, stdout, stderr io.Writer) error {
	s := newSession("members", args, stdout, stderr)
	verb := ""
	if len(args) > 0 {
		verb = args[0]
	}

	switch verb {
	case "add":
		return addMember(newSession("members add", args[1:], stdout, stderr))
	case "remove":
		return removeMember(newSession("members remove", args[1:], stdout, stderr))
	case "list":
		s.args = args[1:]
	}
	return listMembers(s)
}

func listMembers(s *session) error {
	s.printsJSON()
	return s.request("list, raftd members add HOST:PORT, or raftd members remove HOST:PORT, with the flags after the verb", 0, 0, func(ctx context.Context) error {
		status, err := s.bestStatus(ctx)
		if err == nil {
			err = s.printMembers(status.Peers)
		}
		if err == nil && !status.Ready {
			err = fmt.Errorf("%s is not ready, so these members may be out of date; add other nodes to --nodes", status.host)
		}
		return err
	})
}

func (s *session) printMembers(peers []json.RawMessage) error {
	if s.json {
		return s.printLines(peers)
	}

	table := s.newTable("ADDRESS\tID\tROLE")
	for _, text := range peers {
		var p peer
		err := json.Unmarshal(text, &p)
		if err != nil {
			return err
		}

		role := "voter"
		switch {
		case p.Leader:
			role = "leader"
		case p.Learner:
			role = "learner"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", p.Address, p.ID, role)
	}
	return table.Flush()
}

func addMember(s *session) error {
	replace := s.flags.Bool("replace", false, "first remove the existing member at this address, if it lost its data directory")
	s.timeout = time.Minute // the node must receive all data

	return s.request("HOST:PORT [--replace]", 1, 1, func(ctx context.Context) error {
		change, err := s.changeMember(ctx, http.MethodPut, url.Values{"replace": {strconv.FormatBool(*replace)}})
		if errors.Is(err, errRemoved) { // the reply says "this node", and an operator could empty the directory of the one that has answered
			return fmt.Errorf("%s was removed from the cluster; to rejoin as a new member, empty its data directory and start it with --join", s.operands[0])
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(s.stdout, "%s is a voter; voters: %d\n", change.Address, change.Voters)
		return nil
	})
}

func removeMember(s *session) error {
	return s.request("HOST:PORT", 1, 1, func(ctx context.Context) error {
		change, err := s.changeMember(ctx, http.MethodDelete, url.Values{})
		if err != nil {
			return err
		}
		if change.ID == "" { // an operator who has mistyped the address would go on to stop a voter
			return exitError{exitNoKey, errors.New(change.Message)}
		}
		fmt.Fprintf(s.stdout, "%s was removed; voters: %d\n", change.Address, change.Voters)
		return nil
	})
}

// memberChange is the reply to a change. ID is empty if no member had the address.
type memberChange struct {
	ID, Address, Message string
	Voters               int
}

// changeMember asks a node to add or remove the member that the operand names.
func (s *session) changeMember(ctx context.Context, method string, query url.Values) (memberChange, error) {
	var change memberChange
	address, err := server.Address(s.operands[0])
	if err != nil {
		return change, misused("%q must be host:port, as shown by raftd members: %v", s.operands[0], err)
	}
	host, err := s.bestNode(ctx)
	if err != nil {
		return change, err
	}

	// The node gives up a little before the command does, so that it can say how far the change has come.
	deadline, _ := ctx.Deadline()
	query.Set("timeout", min(max(time.Until(deadline)*9/10, time.Millisecond), timeout.Max).String())

	var sent atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { sent.Store(true) }})
	err = s.askJSON(ctx, method, host, "/__pyraft/peer/"+url.PathEscape(address)+"?"+query.Encode(), &change)

	var refused *refusedError
	wasRefused := errors.As(err, &refused) && refused.hadNoEffect()
	if err != nil && sent.Load() && !wasRefused {
		return change, exitError{exitUnknown, fmt.Errorf("%w; the change may have taken effect, and the command is safe to retry", err)}
	}
	return change, err
}

package main

import (
	"fmt"
	"net/http"

	"github.com/hashicorp/raft"
)

// withOther serves a command that concerns the node with the HTTP address in ?to=.
func (a api) withOther(command func(raft.Server) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		to := r.URL.Query().Get("to")
		other, known := findNode(a.nodes, to)
		if !known {
			http.Error(w, fmt.Sprintf("%q is no node", to), http.StatusBadRequest)
			return
		}
		failed(w, command(other))
	}
}

// transfer gives the leadership to the node in ?to=, or else to a node that Raft chooses.
func (a api) transfer(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("to") == "" {
		failed(w, a.raft.LeadershipTransfer().Error())
		return
	}
	a.withOther(a.transferTo)(w, r)
}

func (a api) transferTo(other raft.Server) error {
	if err := a.checkVoter(other); err != nil {
		return err
	}
	return a.raft.LeadershipTransferToServer(other.ID, other.Address).Error()
}

func (a api) add(other raft.Server) error {
	return a.raft.AddVoter(other.ID, other.Address, 0, enqueueTimeout).Error()
}

// demote makes any node a learner. AddNonvoter leaves a voter its vote, and DemoteVoter ignores a node that is no member.
func (a api) demote(other raft.Server) error {
	if a.checkVoter(other) != nil {
		if err := a.raft.AddNonvoter(other.ID, other.Address, 0, enqueueTimeout).Error(); err != nil {
			return err
		}
	}
	return a.raft.DemoteVoter(other.ID, 0, enqueueTimeout).Error()
}

func (a api) remove(other raft.Server) error {
	return a.raft.RemoveServer(other.ID, 0, enqueueTimeout).Error()
}

// checkVoter reads the latest configuration of this node, which may not be committed.
func (a api) checkVoter(other raft.Server) error {
	member, listed := findNode(a.raft.GetConfiguration().Configuration().Servers, string(other.ID))
	if !listed || member.Suffrage != raft.Voter {
		return fmt.Errorf("%s is no voter", other.ID)
	}
	return nil
}

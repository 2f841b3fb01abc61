// This file has the tasks of an operator, from "Scale with Redis Cluster" and the pages of CLUSTER FAILOVER, SETSLOT, RESET and FORGET.

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"raftlab/gallery/client"
)

// simple has the tasks that concern only one node.
var simple = map[string][]command{
	"save":      {{"BGSAVE", "SCHEDULE"}, {"CLUSTER", "SAVECONFIG"}},
	"rewrite":   {{"BGREWRITEAOF"}},
	"reconnect": {{"CLIENT", "KILL", "TYPE", "replica"}, {"CLIENT", "KILL", "TYPE", "master"}},
	"publish":   {{"PUBLISH", "news", "hello"}},
	"inspect": {{"CLUSTER", "INFO"}, {"CLUSTER", "NODES"}, {"CLUSTER", "SHARDS"}, {"CLUSTER", "SLOTS"}, {"CLUSTER", "LINKS"},
		{"INFO", "everything"}, {"CLIENT", "LIST"}, {"MEMORY", "STATS"}, {"SCAN", 0}},
}

// node counts from 0 for n1. Two nodes whose numbers differ by 3 form a shard, as in the script start.
type node int

func named(name string) node { return node(name[1] - '1') }

func (n node) partner() node { return (n + 3) % 6 }

func (n node) ip() string { return fmt.Sprint("10.213.41.", 11+int(n)) }

func (n node) address() string { return net.JoinHostPort(n.ip(), "6379") }

// step is a command for a node.
type step struct {
	at    node
	words command
}

func (s store) administer(ctx context.Context, op client.Operation) client.Answer {
	at := named(op.Node)
	var err error
	switch op.Value {
	case "failover":
		err = s.failover(ctx, at)
	case "force-failover":
		err = s.failover(ctx, at, "FORCE")
	case "reshard":
		err = s.reshard(ctx, at)
	case "remove":
		err = s.remove(ctx, named(op.Other))
	case "add":
		err = s.add(ctx, named(op.Other))
	case "member":
		err = s.member(ctx, at, named(op.Other))
	default:
		for _, words := range simple[string(op.Value)] {
			err = errors.Join(err, s.run(ctx, step{at, words}))
		}
	}
	if err != nil {
		return client.Unknown(err)
	}
	return client.OK()
}

func (s store) run(ctx context.Context, steps ...step) error {
	for _, step := range steps {
		_, err := s.call(ctx, step.at.address(), step.words...)
		if err != nil {
			return fmt.Errorf("%v at n%d: %w", step.words, step.at+1, err)
		}
	}
	return nil
}

func (s store) text(ctx context.Context, at node, words ...any) (string, error) {
	reply, err := s.call(ctx, at.address(), words...)
	return fmt.Sprint(reply), err
}

// reports succeeds if the section Replication of INFO contains a text.
func (s store) reports(ctx context.Context, at node, wanted string) error {
	info, err := s.text(ctx, at, "INFO", "replication")
	if err == nil && !strings.Contains(info, wanted) {
		return fmt.Errorf("n%d does not report %s", at+1, wanted)
	}
	return err
}

// await repeats a function for up to six seconds. A manual failover gives up after five.
func await(ctx context.Context, try func() error) error {
	err := try()
	for tries := 0; err != nil && ctx.Err() == nil && tries < 30; tries++ {
		time.Sleep(200 * time.Millisecond)
		err = try()
	}
	return err
}

// master returns the master of the shard of a node.
func (s store) master(ctx context.Context, n node) node {
	err := s.reports(ctx, n, "role:master")
	if err != nil {
		return n.partner()
	}
	return n
}

// failover exchanges the roles in the shard of a node, if the replica is in sync.
func (s store) failover(ctx context.Context, n node, option ...any) error {
	replica := s.master(ctx, n).partner()
	err := s.reports(ctx, replica, "master_link_status:up")
	if err != nil {
		return err
	}
	err = s.run(ctx, step{replica, append(command{"CLUSTER", "FAILOVER"}, option...)})
	if err != nil {
		return err
	}
	return await(ctx, func() error { return s.reports(ctx, replica.partner(), "master_link_status:up") })
}

// reshard moves a slot between the shard of a node and the next one. Each node has its own slot for this. No client uses these slots,
// because a key can be lost if a master fails before its replica has the result of MIGRATE.
func (s store) reshard(ctx context.Context, n node) error {
	key := fmt.Sprintf("{archive%d}", n)
	source, target := s.master(ctx, n), s.master(ctx, (n+1)%6)
	_, err := s.call(ctx, source.address(), "TYPE", key)
	if movedTo(err) != "" {
		source, target = target, source
	}
	slot, slotErr := s.text(ctx, source, "CLUSTER", "KEYSLOT", key)
	sourceID, sourceErr := s.text(ctx, source, "CLUSTER", "MYID")
	targetID, targetErr := s.text(ctx, target, "CLUSTER", "MYID")
	err = errors.Join(slotErr, sourceErr, targetErr)
	if err != nil {
		return err
	}
	err = s.run(ctx,
		step{target, command{"CLUSTER", "SETSLOT", slot, "IMPORTING", sourceID}},
		step{source, command{"CLUSTER", "SETSLOT", slot, "MIGRATING", targetID}},
		step{source, command{"MIGRATE", target.ip(), 6379, key, 0, 1000, "REPLACE"}},
		step{target, command{"ASKING"}},
		step{target, command{"HINCRBY", key, "moves", 1}})
	if err != nil {
		return err
	}
	err = s.confirm(ctx, target.address()) // the target raises its epoch without a vote, so it must still be the master
	if err != nil {
		return err
	}
	assign := command{"CLUSTER", "SETSLOT", slot, "NODE", targetID}
	return s.run(ctx, step{target, assign}, step{source, assign})
}

// remove makes a node a replica, and then an empty node with a new id, which the others forget.
func (s store) remove(ctx context.Context, n node) error {
	if s.master(ctx, n) == n {
		err := s.failover(ctx, n)
		if err != nil {
			return err
		}
	}
	err := s.reports(ctx, n, "master_link_status:up")
	if err != nil {
		return err
	}
	id, err := s.text(ctx, n, "CLUSTER", "MYID")
	if err != nil {
		return err
	}
	err = s.run(ctx, step{n, command{"CLUSTER", "RESET", "HARD"}})
	if err != nil {
		return err
	}
	for other := range node(6) {
		limited, cancel := context.WithTimeout(ctx, time.Second)
		s.run(limited, step{other, command{"CLUSTER", "FORGET", id}}) // a node that misses this learns it by gossip
		cancel()
	}
	return nil
}

// add makes a node the replica of its partner.
func (s store) add(ctx context.Context, n node) error {
	id, err := s.text(ctx, n.partner(), "CLUSTER", "MYID")
	if err != nil {
		return err
	}
	err = s.run(ctx, step{n, command{"CLUSTER", "MEET", n.partner().ip(), 6379}})
	if err != nil {
		return err
	}
	return await(ctx, func() error { return s.run(ctx, step{n, command{"CLUSTER", "REPLICATE", id}}) })
}

// member succeeds if a node knows the other as a replica, or as a master with slots.
func (s store) member(ctx context.Context, at, other node) error {
	nodes, err := s.text(ctx, at, "CLUSTER", "NODES")
	if err != nil {
		return err
	}
	for line := range strings.Lines(nodes) {
		fields := strings.Fields(line) // id, address, flags, master, ping, pong, epoch, link, slots
		serves := len(fields) > 8 || slices.Contains(strings.Split(fields[2], ","), "slave")
		if serves && strings.HasPrefix(fields[1], other.address()) {
			return nil
		}
	}
	return fmt.Errorf("n%d is no member", other+1)
}

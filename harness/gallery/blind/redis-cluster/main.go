// Command client executes operations of raftlab on Redis Cluster. It follows "Redirection and resharding" and "Write safety" in the
// cluster specification, and the page of the command WAITAOF.
package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"slices"
	"strings"
	"time"

	"raftlab/gallery/client"
)

// store is the view of the cluster that a client has got from one node.
type store struct {
	connections
	owners map[string]string // address by hash tag
}

// tag spreads the keys over twelve slots.
func tag(key string) string { return fmt.Sprintf("{%d}", crc32.ChecksumIEEE([]byte(key))%12) }

func (s store) do(ctx context.Context, op client.Operation) client.Answer {
	switch op.Function {
	case "command":
		return s.administer(ctx, op)
	case "peek":
		return s.peek(ctx, op)
	}
	r, err := translate(op)
	if err != nil {
		return client.Failed(err)
	}
	replies, address, err := s.transact(ctx, op, r.commands)
	if err == nil {
		err = s.confirm(ctx, address)
	}
	var refused refusal
	var network *net.OpError
	switch {
	case err == nil:
		time.Sleep(r.pause(replies))
		return r.answer(replies)
	case r.readOnly, errors.As(err, &refused), errors.As(err, &network) && network.Op == "dial":
		return client.Failed(err)
	}
	return client.Unknown(err)
}

// transact executes commands at the master of the key. It adds a write, so that WAITAOF also covers the data that the commands have read.
// It returns a refusal only if nothing was executed.
func (s store) transact(ctx context.Context, op client.Operation, commands []command) ([]any, string, error) {
	slot := tag(op.Key)
	commands = slices.Concat([]command{{"MULTI"}}, commands, []command{{"SET", slot + "latest", op.ID}, {"EXEC"}})
	address, known := s.owners[slot]
	if !known {
		address = op.Endpoint
	}
	delete(s.owners, slot)
	for redirections := 0; ; redirections++ {
		replies, err := s.pipeline(ctx, address, commands...)
		if err != nil {
			return nil, "", err
		}
		results, executed := replies[len(replies)-1].([]any)
		if executed {
			s.owners[slot] = address
			return results, address, inDoubt(firstRefusal(results))
		}
		if replies[0] != "OK" {
			return nil, "", fmt.Errorf("MULTI: %v", replies[0])
		}
		err = firstRefusal(replies)
		address = movedTo(err)
		if address == "" || redirections == 3 {
			return nil, "", errors.Join(err, refusal("not executed"))
		}
	}
}

// inDoubt hides that an error is a refusal, because commands before it have taken effect.
func inDoubt(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(err.Error())
}

func movedTo(err error) string {
	words := strings.Fields(fmt.Sprint(err))
	if len(words) == 3 && words[0] == "MOVED" {
		return words[2]
	}
	return ""
}

// confirm waits until the master and its replica have synced all writes of the connection.
func (s store) confirm(ctx context.Context, address string) error {
	deadline, _ := ctx.Deadline()
	reply, err := s.call(ctx, address, "WAITAOF", 1, 1, max(1, time.Until(deadline).Milliseconds()*3/4))
	if err != nil {
		return inDoubt(err)
	}
	if slices.Contains(reply.([]any), any(0)) {
		return fmt.Errorf("WAITAOF: %v", reply)
	}
	return nil
}

// peek reads the copy of the node. If the key belongs to another shard, it reads the copy of the master that the node names.
func (s store) peek(ctx context.Context, op client.Operation) client.Answer {
	read := command{"EVAL_RO", readAny, 1, tag(op.Key) + op.Key}
	replies, err := s.pipeline(ctx, op.Endpoint, command{"READONLY"}, read, command{"READWRITE"})
	if err != nil {
		return client.Failed(err)
	}
	value, err := replies[1], firstRefusal(replies)
	if movedTo(err) != "" {
		value, err = s.call(ctx, movedTo(err), read...)
	}
	if err != nil {
		return client.Failed(err)
	}
	if value == nil {
		return client.Value(nil)
	}
	return client.Value(fmt.Sprint(value))
}

func main() {
	client.ServeAll(func(session context.Context) func(string) client.Handler {
		shared := connections{session, map[string]*connection{}}
		return func(string) client.Handler { return store{shared, map[string]string{}}.do }
	})
}

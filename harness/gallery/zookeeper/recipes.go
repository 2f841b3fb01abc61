// This file follows "ZooKeeper Recipes and Solutions", and "Consistency Guarantees" in "ZooKeeper Internals".

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-zookeeper/zk"

	"raftlab/gallery/client"
)

const accounts = 5

var everyone = zk.WorldACL(zk.PermAll)

// connection is a session at one server. It is closed when an operation times out, which also ends the loops of this file.
type connection struct {
	*zk.Conn
	endpoint string
	stream   stream
}

func (c *connection) do(ctx context.Context, op client.Operation) client.Answer {
	if !follows {
		return execute(c.Conn, op)
	}
	path := "/" + op.Key
	switch op.Function {
	case "get":
		return c.get(path)
	case "delete":
		return c.remove(path)
	case "cas":
		return c.swap(path, op)
	case "append", "add":
		_, err := c.addChild(path, string(op.Value), nil, zk.FlagPersistent)
		return answer(client.OK(), err)
	case "enqueue":
		_, err := c.addChild(path, string(op.Value), nil, zk.FlagContainer)
		return answer(client.OK(), err)
	case "generate":
		id, err := c.addChild(path, "id", nil, zk.FlagPersistent)
		return answer(client.Value(id), err)
	case "dequeue":
		return c.dequeue(path)
	case "read":
		return c.read(path)
	case "transfer":
		return c.transfer(path, op)
	case "change", "change-many":
		number, err := c.addChild(path, "event", []byte(op.Value), zk.FlagPersistent)
		return answer(client.Value(number+1), err)
	case "watch":
		return c.watch(path, op)
	case "grant", "acquire":
		return c.claim(ctx, path, op)
	case "refresh", "renew", "release":
		return c.asOwner(ctx, path, op)
	case "exists":
		_, stat, err := c.latest(path)
		return result(stat != nil, err)
	case "fenced-write":
		return c.fencedWrite(path+"-resource", op)
	}
	return execute(c.Conn, op)
}

// result is the answer to an operation that changes nothing.
func result(value any, err error) client.Answer {
	if err != nil {
		return client.Failed(err)
	}
	return client.Value(value)
}

// catchUp makes the next read linearizable. The manual promises this after a write, but not after a sync.
func (c *connection) catchUp() error {
	_, err := c.Set("/", nil, -1)
	return err
}

// latest is a linearizable read. A missing znode has no Stat.
func (c *connection) latest(path string) ([]byte, *zk.Stat, error) {
	err := c.catchUp()
	if err != nil {
		return nil, nil, err
	}
	data, stat, err := c.Get(path)
	if errors.Is(err, zk.ErrNoNode) {
		return nil, nil, nil
	}
	return data, stat, err
}

// getOrCreate reads a znode that is never deleted.
func (c *connection) getOrCreate(path, initial string) (string, *zk.Stat, error) {
	data, stat, err := c.Get(path)
	if !errors.Is(err, zk.ErrNoNode) {
		return string(data), stat, err
	}
	_, err = c.Create(path, []byte(initial), zk.FlagPersistent, everyone)
	if err != nil && !errors.Is(err, zk.ErrNodeExists) {
		return "", nil, err
	}
	data, stat, err = c.Get(path)
	return string(data), stat, err
}

func (c *connection) get(path string) client.Answer {
	data, stat, err := c.latest(path)
	if stat == nil {
		return result(nil, err)
	}
	return result(string(data), err)
}

// remove also counts the deletes in the version of a second znode, because the versions of the first one start again.
func (c *connection) remove(path string) client.Answer {
	_, _, err := c.getOrCreate(path+"-deletes", "")
	if err != nil {
		return client.Failed(err)
	}
	_, err = c.Multi(&zk.SetDataRequest{Path: path + "-deletes", Version: -1}, &zk.DeleteRequest{Path: path, Version: -1})
	if errors.Is(err, zk.ErrNoNode) {
		return client.OK()
	}
	return answer(client.OK(), err)
}

func (c *connection) swap(path string, op client.Operation) client.Answer {
	for {
		_, deletes, err := c.getOrCreate(path+"-deletes", "")
		if err != nil {
			return client.Failed(err)
		}
		data, stat, err := c.latest(path)
		if err != nil {
			return client.Failed(err)
		}
		if stat == nil || string(data) != string(op.Expect) {
			return client.Swapped(false)
		}
		_, err = c.Multi(&zk.CheckVersionRequest{Path: path + "-deletes", Version: deletes.Version},
			&zk.SetDataRequest{Path: path, Data: []byte(op.Value), Version: stat.Version})
		if !errors.Is(err, zk.ErrBadVersion) {
			return answer(client.Swapped(true), err)
		}
	}
}

// addChild creates a sequence node, and returns its number. A missing parent is created as a znode of this kind.
func (c *connection) addChild(parent, name string, data []byte, kind int32) (int64, error) {
	create := c.Create
	if kind == zk.FlagContainer {
		create = c.CreateContainer
	}
	for {
		path, err := c.Create(parent+"/"+name+"_", data, zk.FlagSequence, everyone)
		if err == nil {
			return strconv.ParseInt(sequence(path), 10, 64)
		}
		if !errors.Is(err, zk.ErrNoNode) {
			return 0, err
		}
		_, err = create(parent, nil, kind, everyone)
		if err != nil && !errors.Is(err, zk.ErrNodeExists) {
			return 0, err
		}
	}
}

func sequence(child string) string { return child[strings.LastIndex(child, "_")+1:] }

func element(child string) string { return child[:strings.LastIndex(child, "_")] }

// children returns the sequence nodes of a parent, the oldest first.
func (c *connection) children(parent string) ([]string, error) {
	err := c.catchUp()
	if err != nil {
		return nil, err
	}
	names, _, err := c.Children(parent)
	if errors.Is(err, zk.ErrNoNode) {
		return nil, nil
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(sequence(a), sequence(b)) })
	return names, err
}

func (c *connection) dequeue(queue string) client.Answer {
	for {
		names, err := c.children(queue)
		if err != nil || len(names) == 0 {
			return result(nil, err)
		}
		for _, name := range names {
			err = c.Delete(queue+"/"+name, -1)
			if !errors.Is(err, zk.ErrNoNode) {
				return answer(client.Value(element(name)), err)
			}
		}
	}
}

// read returns the balances of a bank, or the elements of a list or a set.
func (c *connection) read(path string) client.Answer {
	if strings.Contains(path, "bank") {
		return result(c.audit(path))
	}
	names, err := c.children(path)
	elements := []string{}
	for _, name := range names {
		elements = append(elements, element(name))
	}
	return result(elements, err)
}

type account struct {
	path    string
	balance int
	version int32
}

func (c *connection) account(bank string, number int) (account, error) {
	path := fmt.Sprintf("%s-%d", bank, number)
	data, stat, err := c.getOrCreate(path, "100")
	if err != nil {
		return account{}, err
	}
	balance, err := strconv.Atoi(data)
	return account{path, balance, stat.Version}, err
}

func (a account) unchanged() any {
	return &zk.CheckVersionRequest{Path: a.path, Version: a.version}
}

func (a account) plus(amount int) any {
	return &zk.SetDataRequest{Path: a.path, Data: []byte(strconv.Itoa(a.balance + amount)), Version: a.version}
}

// audit reads all accounts, and confirms in a transaction that none has changed.
func (c *connection) audit(bank string) ([]int, error) {
	for {
		var balances []int
		var checks []any
		for number := range accounts {
			a, err := c.account(bank, number)
			if err != nil {
				return nil, err
			}
			balances = append(balances, a.balance)
			checks = append(checks, a.unchanged())
		}
		_, err := c.Multi(checks...)
		if !errors.Is(err, zk.ErrBadVersion) {
			return balances, err
		}
	}
}

func (c *connection) transfer(bank string, op client.Operation) client.Answer {
	var order struct{ From, To, Amount int }
	err := json.Unmarshal([]byte(op.Value), &order)
	if err != nil {
		return client.Failed(err)
	}
	for {
		from, err := c.account(bank, order.From)
		if err != nil {
			return client.Failed(err)
		}
		to, err := c.account(bank, order.To)
		if err != nil {
			return client.Failed(err)
		}
		done := client.OK()
		steps := []any{from.plus(-order.Amount), to.plus(order.Amount)}
		if from.balance < order.Amount {
			done = client.Value("refused")
			steps = []any{from.unchanged()}
		}
		_, err = c.Multi(steps...)
		if !errors.Is(err, zk.ErrBadVersion) {
			return answer(done, err)
		}
	}
}

// fencedWrite keeps the highest token in a znode.
func (c *connection) fencedWrite(path string, op client.Operation) client.Answer {
	for {
		highest, stat, err := c.getOrCreate(path, "0")
		if err != nil {
			return client.Failed(err)
		}
		if number(string(op.Value)) < number(highest) {
			return client.Value(false)
		}
		_, err = c.Set(path, []byte(op.Value), stat.Version)
		if !errors.Is(err, zk.ErrBadVersion) {
			return answer(client.Value(true), err)
		}
	}
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64) // the lab sends only valid numbers
	return n
}

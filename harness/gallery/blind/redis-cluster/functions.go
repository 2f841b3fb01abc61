// This file maps the functions of the lab to the commands of "Redis data types", "Transactions", "Scripting with Lua" and "Distributed locks".

package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"raftlab/gallery/client"
)

const (
	readAny = `local kind = redis.call('TYPE', KEYS[1]).ok
		if kind == 'list' then return redis.call('LRANGE', KEYS[1], 0, -1) end
		if kind == 'set' then return redis.call('SORT_RO', KEYS[1], 'ALPHA') end
		if kind == 'stream' then return redis.call('XRANGE', KEYS[1], '-', '+') end
		return redis.call('GET', KEYS[1])`
	ifHolds = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3)) return 1`
	acquire = `if redis.call('EXISTS', KEYS[1]) == 1 then return false end
		local token = redis.call('INCR', KEYS[2])
		redis.call('SET', KEYS[1], token, 'PX', ARGV[1])
		return token`
)

// request is an operation in the words of Redis.
type request struct {
	commands []command
	answer   func(replies []any) client.Answer
	readOnly bool
	wait     time.Duration // after an empty reply
}

func (r request) pause(replies []any) time.Duration {
	list, _ := replies[0].([]any)
	if len(list) > 0 {
		return 0
	}
	return r.wait
}

func write(answer func([]any) client.Answer, words ...any) request {
	return request{commands: []command{words}, answer: answer}
}

func read(answer func([]any) client.Answer, words ...any) request {
	return request{commands: []command{words}, answer: answer, readOnly: true}
}

func translate(op client.Operation) (request, error) {
	key := tag(op.Key) + op.Key
	var input struct{ TTL, Token, Lease, After, Wait int }
	json.Unmarshal([]byte(op.Value), &input) // only some functions have an object
	switch op.Function {
	case "get":
		return read(value, "GET", key), nil
	case "put":
		return write(done, "SET", key, op.Value), nil
	case "delete":
		return write(done, "DEL", key), nil
	case "cas":
		return write(swapped, "EVAL", ifHolds, 1, key, op.Expect, "SET", op.Value), nil
	case "append", "enqueue":
		return write(done, "RPUSH", key, op.Value), nil
	case "add":
		return write(done, "SADD", key, op.Value), nil
	case "read":
		return read(elements, "EVAL_RO", readAny, 1, key), nil
	case "dequeue":
		return write(value, "LPOP", key), nil
	case "generate":
		return write(value, "INCR", key), nil
	case "grant":
		return write(done, "SET", key, "granted", "PX", op.Value), nil
	case "refresh":
		return write(truth, "PEXPIRE", key, input.TTL), nil
	case "exists":
		return read(truth, "EXISTS", key), nil
	case "acquire":
		return write(value, "EVAL", acquire, 2, key, key+":token", op.Value), nil
	case "release":
		return write(done, "EVAL", ifHolds, 1, key, op.Value, "DEL"), nil
	case "renew":
		return write(truth, "EVAL", ifHolds, 1, key, input.Token, "PEXPIRE", input.Lease), nil
	case "change", "change-many":
		return write(added, "XADD", key, "0-*", "changes", op.Value), nil
	case "watch":
		r := read(events, "XRANGE", key, fmt.Sprint("0-", input.After+1), "+", "COUNT", 100)
		r.wait = time.Duration(input.Wait) * time.Millisecond
		return r, nil
	case "txn":
		return transaction(key, op)
	}
	return request{}, fmt.Errorf("the client has no function %q", op.Function)
}

func done([]any) client.Answer { return client.OK() }

func value(replies []any) client.Answer { return client.Value(replies[0]) }

func truth(replies []any) client.Answer { return client.Value(replies[0] == 1) }

func swapped(replies []any) client.Answer { return client.Swapped(replies[0] == 1) }

func elements(replies []any) client.Answer {
	list, _ := replies[0].([]any)
	return client.Value(append([]any{}, list...))
}

func position(id any) json.Number { return json.Number(strings.TrimPrefix(id.(string), "0-")) }

func added(replies []any) client.Answer { return client.Value(position(replies[0])) }

func events(replies []any) client.Answer {
	messages := []any{}
	for _, reply := range replies[0].([]any) {
		entry := reply.([]any)
		changes := entry[1].([]any)[1].(string)
		messages = append(messages, map[string]any{"position": position(entry[0]), "changes": json.RawMessage(changes)})
	}
	return client.Value(messages)
}

// transaction has one command for each step. All keys have the same hash tag.
func transaction(key string, op client.Operation) (request, error) {
	var steps [][3]any
	err := json.Unmarshal([]byte(op.Value), &steps)
	r := request{readOnly: op.ReadOnly()}
	for _, step := range steps {
		name := fmt.Sprint(key, "/", step[1])
		switch step[0] {
		case "r":
			r.commands = append(r.commands, command{"EVAL_RO", readAny, 1, name})
		case "append":
			r.commands = append(r.commands, command{"RPUSH", name, int(step[2].(float64))})
		case "w":
			r.commands = append(r.commands, command{"SET", name, int(step[2].(float64))})
		}
	}
	r.answer = func(replies []any) client.Answer {
		for i := range steps {
			if steps[i][0] == "r" {
				steps[i][2] = numbers(replies[i])
			}
		}
		return client.Value(steps)
	}
	return r, err
}

func numbers(reply any) any {
	switch reply := reply.(type) {
	case string:
		return json.Number(reply)
	case []any:
		for i := range reply {
			reply[i] = numbers(reply[i])
		}
	}
	return reply
}

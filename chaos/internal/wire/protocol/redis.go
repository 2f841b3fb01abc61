package protocol

import (
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file follows the "Redis serialization protocol specification", RESP2 and RESP3. The libraries for it either block on a connection or
// need a whole value in memory, and so cannot follow pieces.

var redisOpening = regexp.MustCompile(`^\*\d{1,7}\r\n\$`)

func redisProtocol() *protocol {
	return &protocol{
		client:  redisOpening,
		resumes: func(fromClient bool, data []byte) bool { return fromClient && redisOpening.Match(data) },
		start:   func(c *Conn, _ bool) decoder { return &redis{Conn: c, subscribed: len(c.subscriptions) > 0} },
	}
}

// The commands whose first argument is a key. A command that is in none of these lists is named without arguments, and counts as a write.
var (
	redisReads = set(`GET MGET GETRANGE GETBIT STRLEN EXISTS TTL PTTL TYPE DUMP WATCH HGET HMGET HGETALL HEXISTS HKEYS HVALS HLEN HSCAN
		LINDEX LLEN LPOS LRANGE SCARD SISMEMBER SMISMEMBER SMEMBERS SRANDMEMBER SSCAN SDIFF SINTER SUNION ZCARD ZCOUNT ZRANGE
		ZRANGEBYSCORE ZRANGEBYLEX ZREVRANGE ZREVRANGEBYSCORE ZRANK ZREVRANK ZSCORE ZSCAN XLEN XRANGE XREVRANGE XPENDING XREAD
		PFCOUNT BITCOUNT JSON.GET EVAL_RO EVALSHA_RO FCALL_RO SUBSCRIBE PSUBSCRIBE SSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE SUNSUBSCRIBE`)
	// redisTakes have done nothing if they answer with nil, an empty list, or 0.
	redisTakes = set(`LPOP RPOP LMPOP LMOVE RPOPLPUSH SPOP ZPOPMIN ZPOPMAX ZMPOP GETDEL XREADGROUP XCLAIM XAUTOCLAIM XACK XDEL XTRIM DEL
		UNLINK HDEL LREM SREM ZREM ZREMRANGEBYSCORE ZREMRANGEBYRANK SMOVE SETNX HSETNX EVAL EVALSHA FCALL`)
	redisBlocks = set("BLPOP BRPOP BLMOVE BRPOPLPUSH BLMPOP BZPOPMIN BZPOPMAX BZMPOP")
	redisAdds   = set("INCR INCRBY INCRBYFLOAT DECR DECRBY HINCRBY HINCRBYFLOAT ZINCRBY APPEND")
	redisWrites = set(`SET SETEX PSETEX MSET MSETNX GETSET GETEX SETBIT SETRANGE EXPIRE PEXPIRE EXPIREAT PEXPIREAT PERSIST RENAME HSET HMSET
		LPUSH RPUSH LPUSHX RPUSHX LINSERT LSET LTRIM SADD ZADD XADD PFADD GEOADD PUBLISH SPUBLISH JSON.SET`)
)

var (
	redisLogins       = set("AUTH HELLO SELECT CLIENT READONLY")
	redisKeylessReads = set(`PING ECHO INFO TIME ROLE DBSIZE KEYS SCAN COMMAND CONFIG CLUSTER SENTINEL SCRIPT MEMORY OBJECT PUBSUB XINFO
		WAIT UNWATCH QUIT RESET ASKING`)
	redisAllKeys = set(`MGET EXISTS WATCH DEL UNLINK SDIFF SINTER SUNION SUBSCRIBE PSUBSCRIBE SSUBSCRIBE UNSUBSCRIBE
		PUNSUBSCRIBE SUNSUBSCRIBE`)
)

// A script may do anything, and most queues for Redis are made of scripts.
var redisActions = actionsOf(map[Action]string{
	Fetches: `GET MGET GETRANGE GETBIT HGET HMGET HGETALL JSON.GET LRANGE SMEMBERS ZRANGE ZRANGEBYSCORE ZRANGEBYLEX ZREVRANGE
		ZREVRANGEBYSCORE XRANGE XREVRANGE`,
	Sets:    "SET SETEX PSETEX MSET",
	Expires: "EXPIRE PEXPIRE EXPIREAT PEXPIREAT",
	Evicts:  "DEL UNLINK",
	Queues: `LPUSH RPUSH LPUSHX RPUSHX ZADD XADD PUBLISH SPUBLISH RPOPLPUSH BRPOPLPUSH LMOVE BLMOVE SMOVE XREADGROUP XCLAIM XAUTOCLAIM
		EVAL EVALSHA FCALL`,
	Takes: "LPOP RPOP LMPOP BLPOP BRPOP BLMPOP SPOP ZPOPMIN ZPOPMAX ZMPOP BZPOPMIN BZPOPMAX BZMPOP LREM ZREM XACK XDEL",
})

// The kinds of calls.
const (
	zeroIsEmpty byte = iota + 1
	confirmedByPush
)

type redis struct {
	*Conn
	request, reply respValue
	subscribed     bool    // so an array may be a message in RESP2
	queued         []*call // the commands of a MULTI that wait for their results
}

// respValue reads one value, and keeps only the start of it.
type respValue struct {
	kind     byte
	open     []respAggregate
	bulkSize int // of the string that comes next, with its line end
	bulkKind byte

	words    []string // the first elements
	elements []respSummary
	whole    respSummary
	element  respSummary
}

type respAggregate struct {
	left        int
	isAttribute bool // which only comments on the next value
}

// respSummary tells what a value contains at any depth.
type respSummary struct{ hasData, hasZero, isError bool }

func (s respSummary) outcome(call *call) outcome {
	switch {
	case s.isError:
		return failed
	case s.hasData || s.hasZero && call.kind != zeroIsEmpty:
		return full
	}
	return empty
}

// read reads one line or string, and reports whether that has ended the value.
func (v *respValue) read(c *Conn, r *reader) (more, ended bool) {
	if v.bulkSize > 0 {
		text, done := r.take(v.bulkSize, min(v.bulkSize-2, 1024))
		if !done {
			return false, false
		}
		v.bulkSize = 0
		return true, v.leaf(text, respSummary{hasData: true, isError: v.bulkKind == '!'})
	}

	line, done := r.line()
	if !done || len(line) == 0 {
		return done, false
	}

	kind := line[0]
	if len(v.open) == 0 {
		v.kind = kind
	}
	size, err := strconv.Atoi(string(line[1:min(len(line), 12)]))
	hasSize := err == nil && size < 1<<30

	switch {
	case strings.IndexByte("+-:,(#", kind) >= 0:
		isZero := string(line) == ":0"
		return true, v.leaf(line[1:], respSummary{hasData: !isZero, hasZero: isZero, isError: kind == '-'})
	case kind == '_' || hasSize && size < 0 || size == 0 && hasSize && strings.IndexByte("*~%>", kind) >= 0:
		return true, v.leaf(nil, respSummary{})
	case hasSize && strings.IndexByte("$!=", kind) >= 0:
		v.bulkSize = size + 2
		v.bulkKind = kind
	case hasSize && size > 0 && strings.IndexByte("*~%>|", kind) >= 0 && len(v.open) < 64:
		if kind == '%' || kind == '|' {
			size *= 2
		}
		v.open = append(v.open, respAggregate{size, kind == '|'})
	case r == &c.client && len(v.open) == 0 && isLetter(kind): // an inline command
		v.words = strings.Fields(string(line))
		return true, true
	default:
		c.giveUp()
		return false, false
	}
	return true, false
}

func (v *respValue) leaf(text []byte, s respSummary) (ended bool) {
	if len(v.open) <= 1 && len(v.words) < recentMax {
		v.words = append(v.words, string(text[:min(len(text), 1024)]))
	}
	v.whole = respSummary{v.whole.hasData || s.hasData, v.whole.hasZero || s.hasZero, s.isError && len(v.open) == 0}
	v.element = respSummary{v.element.hasData || s.hasData, v.element.hasZero || s.hasZero, s.isError && len(v.open) == 1}

	for len(v.open) > 0 {
		if len(v.open) == 1 && len(v.elements) < 4*entriesMax {
			v.elements = append(v.elements, v.element)
			v.element = respSummary{}
		}

		inner := &v.open[len(v.open)-1]
		inner.left--
		if inner.left > 0 {
			return false
		}

		v.open = v.open[:len(v.open)-1]
		if inner.isAttribute {
			if len(v.open) == 0 {
				*v = respValue{}
			}
			return false
		}
	}
	return true
}

func (d *redis) fromClient(r *reader) bool {
	more, ended := d.request.read(d.Conn, r)
	if ended && len(d.request.words) == 0 { // an array of arrays is no command
		d.giveUp()
		return false
	}
	if ended {
		d.command(d.request.words, r.claimID())
		d.request = respValue{}
	}
	if d.batch != nil {
		d.batch.unfinished = len(d.request.open) > 0
	}
	return more
}

func (d *redis) command(words []string, id int64) {
	verb := strings.ToUpper(words[0])
	arguments := words[1:]
	if !isVerb(verb) {
		verb = "*"
	}

	isStreamRead := verb == "XREAD" || verb == "XREADGROUP"
	cmd := command{
		writes: !redisReads[verb] && !redisKeylessReads[verb],
		adds:   redisAdds[verb],
		polls:  redisTakes[verb] || redisBlocks[verb],
		blocks: d.transaction == nil && (redisBlocks[verb] || isStreamRead && indexFold(arguments, "BLOCK") >= 0),
	}

	switch {
	case redisLogins[verb]:
		cmd = login
	case verb == "MULTI":
		cmd = command{name: verb, control: begin}
	case verb == "EXEC":
		cmd = command{name: verb, control: commit, polls: true}
	case verb == "DISCARD":
		cmd = command{name: verb, control: rollback}
	case redisReads[verb] || redisWrites[verb] || cmd.polls || cmd.adds:
		cmd = redisActions.named(cmd, verb, d.smallest(redisKeys(verb, arguments)))
		cmd.shape = redisShape(cmd, words)
	default:
		cmd = redisActions.named(cmd, verb)
	}

	call := d.ask(cmd, id)
	if cmd.polls || redisReads[verb] {
		call.kind = zeroIsEmpty
	}
	if strings.HasSuffix(verb, "SUBSCRIBE") {
		call.kind = confirmedByPush
		call.replies = d.subscribe(verb, arguments, cmd.name)
	}
}

func redisShape(cmd command, words []string) uint32 {
	if strings.HasPrefix(cmd.verb(), "EVAL") && len(words) > 1 { // the script, or its hash
		return crc32.ChecksumIEEE([]byte(words[1]))
	}
	return shapeOf(words)
}

// redisKeys finds the keys as the reference of each command describes them.
func redisKeys(verb string, arguments []string) []string {
	after := func(count int) []string { return arguments[min(count, len(arguments)):] }
	counted := func(words []string) []string {
		if len(words) == 0 {
			return nil
		}
		count, _ := strconv.Atoi(words[0])
		return words[1:][:min(max(count, 0), len(words)-1)]
	}

	switch strings.TrimSuffix(verb, "_RO") {
	case "EVAL", "EVALSHA", "FCALL":
		keys := counted(after(1))
		return keys[:min(len(keys), 1)]
	case "LMPOP", "ZMPOP":
		return counted(arguments)
	case "BLMPOP", "BZMPOP":
		return counted(after(1))
	case "BLPOP", "BRPOP", "BZPOPMIN", "BZPOPMAX":
		return arguments[:max(len(arguments)-1, 0)]
	case "XREAD", "XREADGROUP":
		streams := after(indexFold(arguments, "STREAMS") + 1)
		return streams[:len(streams)/2]
	case "MSET", "MSETNX":
		var keys []string
		for pair := range slices.Chunk(arguments, 2) {
			keys = append(keys, pair[0])
		}
		return keys
	}

	if redisAllKeys[verb] {
		return arguments
	}
	return arguments[:min(len(arguments), 1)]
}

// smallest picks a key whatever the order is, because Celery and Sidekiq rotate their queues.
func (d *redis) smallest(keys []string) string {
	smallest := ""
	for i, key := range keys {
		if key = d.generalise(key); i == 0 || key < smallest {
			smallest = key
		}
	}
	return smallest
}

func indexFold(words []string, wanted string) int {
	return slices.IndexFunc(words, func(word string) bool { return strings.EqualFold(word, wanted) })
}

// subscribe returns the number of confirmations, which is one for each channel.
func (d *redis) subscribe(verb string, channels []string, name string) int {
	family := strings.Replace(verb, "UN", "", 1) + " "
	for _, channel := range channels {
		if strings.Contains(verb, "UN") {
			delete(d.subscriptions, family+channel)
		} else {
			put(d.subscriptions, family+channel, name)
		}
	}
	if len(channels) > 0 {
		return len(channels)
	}

	before := len(d.subscriptions)
	maps.DeleteFunc(d.subscriptions, func(key, _ string) bool { return strings.HasPrefix(key, family) })
	return max(before-len(d.subscriptions), 1)
}

func (d *redis) fromServer(r *reader) bool {
	more, ended := d.reply.read(d.Conn, r)
	if ended {
		if !d.pushed(d.reply) {
			d.result(d.reply)
		}
		d.reply = respValue{}
	}
	return more
}

// pushed handles a value that the server sends by itself, and reports whether it was one.
func (d *redis) pushed(v respValue) bool {
	call := d.oldest()
	mayBePush := v.kind == '>' || v.kind == '*' && (d.subscribed || call.kind == confirmedByPush)
	if !mayBePush || len(v.words) < 3 {
		return v.kind == '>'
	}

	switch kind := v.words[0]; {
	case kind == "message" || kind == "smessage" || kind == "pmessage":
		d.push(redisActions.named(command{writes: true}, "message", d.generalise(v.words[1])), d.server.claimID())
	case strings.HasSuffix(kind, "subscribe"):
		d.subscribed = v.words[2] != "0"
		call.replies--
		if call.kind == confirmedByPush && call.replies == 0 {
			d.answer(neutral)
		}
	default:
		return v.kind == '>'
	}
	return true
}

func (d *redis) result(v respValue) {
	call := d.oldest()
	o := v.whole.outcome(call)

	switch {
	case o == failed:
	case call.control == commit:
		o = d.executed(v.elements)
	case call.control != noControl:
		o = neutral
	case call.transaction != nil && v.kind == '+' && v.words[0] == "QUEUED" && len(d.queued) < 4*entriesMax:
		d.queued = append(d.queued, call)
		o = neutral
	}

	if call.control == commit || call.control == rollback {
		d.queued = nil
	}
	d.answer(o)
}

// executed reads the results of EXEC. Redis rolls nothing back if one command fails, and executes none if a watched key has changed.
func (d *redis) executed(results []respSummary) outcome {
	d.ledger = ledger{}
	all := empty
	for i, call := range d.queued[:min(len(d.queued), len(results))] {
		o := results[i].outcome(call)
		d.noteOutcome(call, o)
		if call.writes && o != failed {
			d.ledger.add(call, o)
		}
		all = max(all, min(o, full))
	}
	return all
}

package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/linearizability"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// call is one operation of a client. If the call has an idempotency key, the client may send it several times. The generator fills in
// what to do, and the workload records what has become of it.
type call struct {
	id      int64
	client  *client
	process int
	use     *keyUse // counts this call

	kind    linearizability.Kind
	key     string
	value   string
	expect  string
	once    string // idempotency key
	newKeys int    // number of times that the call has got a new idempotency key
	list    bool   // the call is a read, and also lists all keys
	judged  bool   // the linearizability check includes this call; some kinds of calls are not supported there
	command kv.Command
	txn     *kv.Txn // if not nil, the command has only the idempotency key and Since of this transaction
	data    []byte  // the encoded command or transaction
	since   bool    // the command sets Idempotency-Since
	name    string  // of the token, if the command has a ClientKey

	began, ended time.Duration
	floor        raft.Index // the commit index of the cluster when the call began
	attempt      int
	waits        bool // the client waits before the next attempt
	hops         int  // number of times that a follower has redirected the call to the leader
	doubt        bool // an earlier attempt may have taken effect
	asked        int  // slot of the node that got the last attempt
	outcome      linearizability.Outcome
	answer       answer
}

func (x *call) String() string {
	s := fmt.Sprintf("%s %s", x.kind, x.key)
	if x.txn != nil {
		s = fmt.Sprintf("transaction %+v", *x.txn)
	} else if x.value != "" {
		s += " " + strings.TrimRight(x.value, ".")
	}
	return s
}

// awaits reports whether the client still waits for the answer to the given attempt of a call.
func (x *call) awaits(attempt int) bool {
	return x.outcome == "" && x.attempt == attempt && !x.waits
}

// unjudged excludes a call from the linearizability check. It also changes the key of the call, because the check must see
// every operation on the original key.
func (x *call) unjudged() {
	if x.judged {
		x.key += "x"
	}
	x.judged = false
}

// encode encodes the command, with the idempotency key that the call has now.
func (x *call) encode() {
	x.chooseStrict()
	if x.txn == nil {
		x.data = encoded(x.command)
		return
	}
	x.txn.IdempotencyKey, x.txn.Since = x.command.IdempotencyKey, x.command.Since
	x.txn.Head = x.command.Head
	x.data = encoded(x.txn)
}

// chooseStrict sets the flags of a command that only newer releases send, such as Strict and Explicit, according to the call's id. Only
// half of the calls that the server would make strict become so; the others stand for nodes of the previous release. Some calls also get a
// ClientKey, whose token changes after each attempt with an unknown outcome.
func (x *call) chooseStrict() {
	deletesPrefix := x.txn != nil && slices.ContainsFunc(x.txn.Then, func(s kv.Step) bool { return s.Op == kv.DeletePrefix })
	c := &x.command
	if x.id%4 == 0 && x.once != "" {
		c.IdempotencyKey, c.ClientKey = x.name+" "+x.once, x.once
	}
	c.Strict = x.id%2 == 0 && (deletesPrefix || c.ClientKey != "" || x.once != "" && c.Since == 0)

	// A third of the calls are explicit. Their traces have no owner, because no run fills the room of several.
	c.Explicit = x.id%3 == 0 && (c.Strict || x.txn != nil)
	c.Strict = c.Strict || c.Explicit
	c.Lock = c.Explicit && x.id%9 != 0

	// Half of the explicit calls on trees are guarded.
	c.Guarded = c.Explicit && x.id%2 == 1 && x.txn != nil && strings.HasPrefix(x.key, "p/")
	c.Break = c.Guarded && x.id%27 == 9
}

// changeToken lets the next attempt come from another caller.
func (x *call) changeToken() {
	if x.command.ClientKey != "" && x.attempt%2 == 0 {
		x.name += "n"
		x.encode()
	}
}

// encoded returns the bytes of a command or a transaction.
func encoded(command interface{ AppendBinary([]byte) ([]byte, error) }) []byte {
	data, err := command.AppendBinary(nil)
	if err != nil {
		panic(fmt.Sprintf("sim: a command of a simulated client cannot be encoded: %v", err))
	}
	return data
}

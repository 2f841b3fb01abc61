package protocol

import (
	"cmp"
	"regexp"
	"strings"
)

// This file follows the isolation level of PostgreSQL, by "SET TRANSACTION" in its manual. The level of a transaction ends with it, and
// the next one starts with the default of the session. A default in the settings of the server does not show.

// isolation is what a statement does to the level.
type isolation struct {
	ofTransaction, ofSession bool
	serializable             bool
}

// serializableLogin matches a parameter of the login, or a setting in its options.
var serializableLogin = regexp.MustCompile(`(?i)default_transaction_isolation[=\x00]serializable`)

var isolationVerbs = set("BEGIN START SET RESET DISCARD")

func isolationOf(tokens []token) isolation {
	if !isolationVerbs[tokens[0].keyword] {
		return isolation{}
	}

	has := map[string]bool{}
	for _, t := range tokens {
		has[strings.ToUpper(cmp.Or(t.text, t.value))] = true
	}

	namesLevel := has["ISOLATION"] || has["TRANSACTION_ISOLATION"]
	namesDefault := has["DEFAULT_TRANSACTION_ISOLATION"] && !has["LOCAL"] || namesLevel && has["CHARACTERISTICS"]
	resetsAll := (has["RESET"] || has["DISCARD"]) && has["ALL"]
	return isolation{ofTransaction: namesLevel && !namesDefault, ofSession: namesDefault || resetsAll, serializable: has["SERIALIZABLE"]}
}

// noteIsolation follows a statement that the client has just sent.
func (p *postgres) noteIsolation(cmd command) {
	switch {
	case cmd.isolation.ofSession:
		p.serializable = cmd.isolation.serializable
	case p.transaction == nil:
	case cmd.isolation.ofTransaction:
		p.transaction.serializable = cmd.isolation.serializable
	case cmd.control == begin:
		p.transaction.serializable = p.serializable
	}
}

func (p *postgres) isSerializable(statement *call) bool {
	if statement.transaction != nil {
		return statement.transaction.serializable
	}
	return p.serializable
}

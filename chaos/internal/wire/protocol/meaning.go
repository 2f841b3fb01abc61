package protocol

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// This file has what a message says, as data. Names are made from it for people, and code that needs a part of a name reads this instead.

// Meaning is what the name of a message says.
type Meaning struct {
	// Commands has those of a request, or of the request that a reply answers. A client may send several at once.
	Commands []Command `json:"commands,omitempty"`
	Answer   Answer    `json:"answer,omitzero"` // of a reply
}

// First returns the first command, or the zero value.
func (m Meaning) First() Command {
	if len(m.Commands) == 0 {
		return Command{}
	}
	return m.Commands[0]
}

// Does reports whether the action of some command meets a condition.
func (m Meaning) Does(meets func(Action) bool) bool {
	return slices.ContainsFunc(m.Commands, func(c Command) bool { return meets(c.Action) })
}

// Command is a request without its values.
type Command struct {
	Verb    string `json:"verb,omitempty"`    // such as INSERT, BRPOP or POST
	Subject string `json:"subject,omitempty"` // the table, key, queue or route, with ID and stars as in a name
	Action  Action `json:"action,omitempty"`
	OnTable bool   `json:"on_table,omitempty"` // a schema has fixed its subject, so no part of that is a token
}

// Action is what a command does to its subject. It is empty if the decoder does not know that.
type Action string

const (
	Fetches Action = "fetches" // data; a SELECT may also call a function that writes
	Inserts Action = "inserts" // a row or a document
	Updates Action = "updates"
	Deletes Action = "deletes"
	Ends    Action = "ends" // a transaction

	Sets    Action = "sets" // a key, as in a cache
	Expires Action = "expires"
	Evicts  Action = "evicts"

	Queues Action = "queues" // it hands over a job or lends it to a worker, and the store still has the job afterwards
	Takes  Action = "takes"  // the store gives up a job for good
)

// ChangesRows reports whether it writes rows or documents.
func (a Action) ChangesRows() bool { return a == Inserts || a == Updates || a == Deletes }

// Drops reports whether it removes rows, documents or keys.
func (a Action) Drops() bool { return a == Deletes || a == Evicts }

// FitsCache reports whether it only replaces or drops the value of a key.
func (a Action) FitsCache() bool { return a == Sets || a == Expires || a == Evicts }

// SharesSubject reports whether two commands name the same table, key or route.
func (c Command) SharesSubject(other Command) bool {
	isNamed := c.Subject != "" && c.Subject != "ID" && c.Subject != "*"
	return isNamed && c.Subject == other.Subject
}

// Answer is what a reply says about its request. It has an Outcome or a Status, unless the reply is opaque.
type Answer struct {
	To      string  `json:"to,omitempty"` // the name of the request
	Outcome Outcome `json:"outcome,omitempty"`
	Status  int     `json:"status,omitempty"` // of HTTP
}

// Outcome is the kind of a reply in a protocol without statuses.
type Outcome string

const (
	Done    Outcome = "done"
	Nothing Outcome = "nothing" // no rows, nil, an empty list or line
	Failed  Outcome = "failed"
)

// IsServerError reports whether the server has given up.
func (a Answer) IsServerError() bool { return a.Outcome == Failed || a.Status/100 == 5 }

// replyWords begin the name of a reply.
var replyWords = map[Outcome]string{Done: "reply", Nothing: "empty reply", Failed: "error reply"}

// Head returns the words with which the name of the reply begins, such as "201" or "empty reply".
func (a Answer) Head() string {
	if a.Status != 0 {
		return strconv.Itoa(a.Status)
	}
	return replyWords[a.Outcome]
}

// name is empty for the zero value.
func (a Answer) name() string {
	if a == (Answer{}) {
		return ""
	}
	return a.Head() + " to " + a.To
}

// actions has the verbs of a protocol.
type actions map[string]Action

func actionsOf(verbs map[Action]string) actions {
	all := actions{}
	for action, list := range verbs {
		for verb := range strings.FieldsSeq(list) {
			all[verb] = action
		}
	}
	return all
}

// named gives a command its name and its meaning. The last of the words is the subject, as in "INSERT", "INTO", "orders".
func (a actions) named(cmd command, verb string, words ...string) command {
	cmd.name = nameOf(append([]string{verb}, words...)...)
	cmd.says = Command{Verb: nameOf(verb), Action: a[verb]}
	if len(words) > 0 {
		cmd.says.Subject = nameOf(words[len(words)-1])
	}
	return cmd
}

// onTable is named for a subject that is a table or a collection.
func (a actions) onTable(cmd command, verb string, words ...string) command {
	cmd = a.named(cmd, verb, words...)
	cmd.says.OnTable = true
	return cmd
}

// meaning takes the name of a command without a subject for its verb.
func (cmd command) meaning() Command {
	says := cmd.says
	says.Verb = cmp.Or(says.Verb, cmd.name)
	if cmd.control == commit || cmd.control == rollback {
		says.Action = Ends
	}
	return says
}

func (cmd command) verb() string { return cmd.meaning().Verb }

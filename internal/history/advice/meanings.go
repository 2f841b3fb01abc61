package advice

import (
	"fmt"
	"slices"
	"strings"
)

// Meanings is a table of what --map can declare. The reader accepts these words, and the help and the refusals print them.
type Meanings []struct{ words, effect string }

// Fields are the meanings of a field in the record of a whole operation.
var Fields = Meanings{
	{"call return", "the time of the request, and of the reply"},
	{"client node", "who has sent the request, and who has got it"},
	{"op", "the function, such as get or put"},
	{"key", "the key, or a part of it; each key is checked by itself"},
	{"value", "what a write writes; also what a read returns, if there is no output"},
	{"expected new", "the value that a cas compares, and the one that it writes"},
	{"output", "what a read returns"},
	{"status", "a word for the outcome, such as ok or timeout"},
	{"error", "a text that makes the outcome unknown, unless it is empty"},
	{"ok", "a flag: false makes the outcome unknown, so a read with false is not checked"},
	{"unknown", "a flag: true makes the outcome unknown, so a write may or may not have happened"},
	{"swapped", "a flag of a cas: false means that it found another value, and wrote nothing"},
	{"found", "a flag: whether the key existed before the operation"},
	{"previous current", "the value of the key before a write, and after it"},
	{"version", "a number to which each write of the key adds one"},
	{"revision", "a number that each write of the key raises"},
	{"store-revision", "a number that each write of any key raises"},
	{"expected-version", "the write takes effect only at this version or revision; an absent key has 0"},
	{"ignore", "nothing; if the field does tell an outcome or a result, the verdict can be wrong"},
}

// EventFields are the meanings of a field in a file that has one event for a call, and one for its completion.
var EventFields = Meanings{
	{"client node", "who has sent the request (Jepsen's :process), and who has got it"},
	{"status", "whether the event is a call or a completion (Jepsen's :type)"},
	{"op", "the function, such as read or write (Jepsen's :f)"},
	{"key", "the key, or a part of it; each key is checked by itself"},
	{"value", "the argument of a call, or the result of a completion"},
	{"time index", "when the event has happened, and its position; they order the events"},
	{"error", "why the operation has failed"},
	{"absent", "a flag: a read of nil has found no key"},
	{"final", "a flag: the read came after the nodes had time to agree"},
	{"swapped", "a flag of a cas: false means that it found another value, and wrote nothing"},
	{"ignore", "nothing; without a time and an index, the order of the lines counts"},
}

// Outcomes are the meanings of a word in a status, an error or a result.
var Outcomes = Meanings{
	{"ok", "the operation has taken effect"},
	{"fail", "it has not taken effect, and never will"},
	{"unknown", "it may take effect at any time after its call, or never; a read is not checked"},
	{"error", "the same, unless another field says more"},
	{"absent", "the store has found no key"},
	{"refused", "the store has found another value or version than the expected one, and wrote nothing"},
	{"ok-or-refused", "the store has compared the version, but the reply does not say with which result"},
	{"value", "no outcome, but a value like any other"},
}

// Types are the meanings of a word in the status of an event.
var Types = Meanings{
	{"invoke", "the call"},
	{"ok", "the operation has taken effect"},
	{"fail", "it has not taken effect, and never will"},
	{"info", "it may take effect at any time after its call, or never; a read is not checked"},
}

// Functions are the meanings of a word for a function.
var Functions = Meanings{
	{"get read", "returns the value, or all elements"},
	{"put write", "replaces the value"},
	{"cas", "replaces the value if it is the expected one"},
	{"delete", "removes the key"},
	{"append", "appends to a text or a list"},
	{"add", "adds an amount to a counter, or an element to a set"},
	{"increment decrement", "raises or lowers a counter by the value, or by 1"},
	{"broadcast", "adds an element to a set whose reads may be stale"},
	{"enqueue dequeue drain", "adds to a queue, takes its first element, and takes all"},
	{"acquire release", "takes a lock, and gives it back"},
	{"transfer", "moves an amount between two accounts"},
	{"generate", "returns a unique id"},
	{"txn", "a list of reads and writes that take effect together"},
}

// Words returns the meanings without their effects.
func (m Meanings) Words() (words []string) {
	for _, row := range m {
		words = append(words, strings.Fields(row.words)...)
	}
	return words
}

// Has reports whether the word is one of the meanings.
func (m Meanings) Has(word string) bool { return slices.Contains(m.Words(), word) }

// Lines returns the table.
func (m Meanings) Lines() (lines []string) {
	for _, row := range m {
		lines = append(lines, fmt.Sprintf("  %-23s  %s", strings.ReplaceAll(row.words, " ", ", "), row.effect))
	}
	return lines
}

func (m Meanings) String() string { return strings.Join(m.Lines(), "\n") }
